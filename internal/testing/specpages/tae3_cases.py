"""Tests of the function, proofs, stamps, responses and evidence of TAE3."""
from groups import BLS_VERIFY, G, G1, G2, HASH_TO_G1, decode, encode
from notation import SHA256, Record, concat, fields, little, number, pieces, split
from vectors import X, Cluster, certified, error_of, load, parse_request, reads, tae3_share


def parse_response(f, task, encoded):
    """Parses a signed response (8.3), after its codes."""
    sizes = [32 * len(f.inputs(task)), 96 if task.op == f.ROTATE else 64, 0 if task.op == f.DECRYPT else 48, 64]
    values, proof, partial, signature = fields(encoded, sizes)
    root = f.tree(task.mode, f.stamped(task))[0] if partial else bytes(32)
    return Record(values=values, proof=proof, partial=partial or bytes(48), root=root, signature=signature)


@reads("testdata/tae3/ddh.json")
def function(spec, v):
    f, ks, point = spec[3], Record(n=v["n"]), spec[3].point(X(v["identity"]))
    values = {i: f.scaled(ks, little(X(s))) * point for i, s in zip(v["quorum"], v["shares"])}
    assert [encode(value).hex() for value in values.values()] == v["values"]
    assert f.combine_values(ks, values).hex() == v["y"]


@reads("testdata/tae3/openings.json")
def openings(spec, v):
    ks = Record(n=v["n"], generation=v["generation"], digest=X(v["certificate_digest"]))
    assert spec[3].make_session(ks, b"", X(v["b"])).R.hex() == v["r"]


@reads("testdata/tae3/proof.json")
def proofs(spec, v):
    f, share = spec[3], Record(s=little(X(v["share"])))
    # A constant polynomial gives the node its share.
    ks = Record(id=X(v["keyset"]), n=v["n"], epoch=v["epoch"], generation=v["generation"], S=[share.s * G.generator])
    items = [(position, SHA256(b"tae test vector id %d" % k), b"") for k, position in enumerate(v["positions"])]
    task = f.make_task(v["operation"], f.SEALED, ks, ks, b"", items)
    values, proof = f.prove(task, v["node"], share, X(v["system"]))
    assert proof.hex() == v["proof"]
    f.check_proof(task, v["node"], values, proof)


@reads("testdata/tae3/merkle.json")
def trees(spec, v):
    root, paths = spec[3].tree(v["mode"], list(map(X, v["ids"])))
    assert (root.hex(), [path.hex() for path in paths]) == (v["root"], v["paths"])
    assert spec[3].root_digest(Record(id=X(v["keyset"]), epoch=v["epoch"]), len(paths), root).hex() == v["signed"]


@reads("testdata/tae3/bls.json")
def signatures(spec, v):
    partials = {i: number(X(z)) * HASH_TO_G1(X(v["message"])) for i, z in zip(v["quorum"], v["shares"])}
    signature = encode(sum(spec[3].lagrange(G1, partials, i) * partials[i] for i in partials))
    assert signature.hex() == v["signature"] and BLS_VERIFY(decode(G2, X(v["public"])), X(v["message"]), signature)


@reads("testdata/tae3/request.json", only=lambda v: v["what"].startswith(("encrypt", "decrypt", "refused: two", "refused: a secret")))
def requests(spec, v):
    f, ks, request, answer = spec[3], certified(spec, X(v["certificate"])), X(v["request"]), X(v["answer"])
    share, r = tae3_share(v["share"], v["signature_share"], v["node_seed"]), parse_request(spec[3], ks, request)
    if r.op == f.DECRYPT:
        # The first item is refused.
        response = f.node_decrypt(ks, v["node"], share, r.mode, r.items, request, X(v["system"]))
        assert answer[2:] == bytes([12, 0]) + bytes(32) + response.values + (response.proof + response.signature if r.detail else b"")
        return
    arguments = ks, v["node"], share, r.mode, X(v["client"]), r.items, request, X(v["system"])
    assert error_of(f.node_encrypt, *arguments) == {0: None, 1: "invalid", 11: "badopening"}[answer[1]]
    if answer[1] == 0:
        response = f.node_encrypt(*arguments)
        assert answer[2:] == response.values + response.proof + response.partial + response.signature


@reads("testdata/tae3/rotate.json")
def rotations(spec, v):
    f, request = spec[3], X(v["request"])
    old, new = [Cluster(spec, certified(spec, X(v[field])), None) for field in ("old_certificate", "new_certificate")]
    items = [(k, f.identity(old.ks, source), f.identity(new.ks, f.child(old.ks, source)))
             for k, (source, _) in enumerate(parse_request(f, old.ks, request).items)]
    task = f.make_task(f.ROTATE, f.SEALED, old.ks, new.ks, request, items)
    responses = {i: parse_response(f, task, X(answer)[2:]) for i, answer in enumerate(v["answers"], 1)}
    for i, response in responses.items():
        shares = [Record(s=little(X(v[field][i - 1]))) for field in ("old_shares", "new_shares")]
        values, proof = f.prove_rotation(task, i, *shares, SHA256(b"tae test vector system"))
        assert (concat(map(encode, values)), proof) == (response.values, response.proof)
        assert not f.convicts(task, i, response)
    del responses[1]
    results = zip(f.combine_totals(task, responses), f.combine_stamps(task, responses))
    for obj, want, moved, result in zip(*(map(X, v[field]) for field in ("objects", "tokens", "moved")), results, strict=True):
        token = f.issue_token(old.ks, new.ks, f.parse(old.ks, obj).header, *result)
        assert token[5:-32] == want[5:] and new.apply(old, token, obj) == moved


@reads("testdata/tae3/layered-responses.json")
def layered_responses(spec, v):
    f, new, request, i = spec[3], certified(spec, X(v["certificate"])), X(v["request"]), v["node"]
    r = parse_request(f, new, request)
    certificates = {other["epoch"]: other["certificate"] for other in load("testdata/tae3/layered-responses.json")}
    old, [item] = certified(spec, X(certificates[r.epoch])), r.items
    x = f.admit(new, i, X(v["client"]), item) if r.op == f.ENCRYPT else item[0]
    y = f.next_identity(old, old.epoch, x, item[2]) if r.op == f.ROTATE else b""
    task = f.make_task(r.op, f.LAYERED, old, new, request, [(0, x, y)])
    assert not f.convicts(task, i, parse_response(f, task, X(v["answer"])[3 if r.op == f.DECRYPT else 2:]))


@reads("testdata/tae3/evidence.json", "testdata/conformance/evidence.json")
def evidence(spec, v):
    def take_certificate(data):
        _, certificate, rest = split(data, [4, number(data[:4])])
        return certified(spec, certificate), rest

    f = spec[3]
    ks, rest = take_certificate(X(v["evidence"])[5:])
    [op], [i], request_hash, count, rest = split(rest, [1, 1, 32, 2])
    new, rest = take_certificate(rest) if op == f.ROTATE else (ks, rest)
    *ys, rest = split(rest, [32 if op == f.ROTATE else 0] * number(count))
    items, proof, partial, root, signature = fields(rest, [66 * number(count), 96 if op == f.ROTATE else 64, 48, 32, 64])
    items = pieces(items, 66)
    task = f.make_task(op, f.SEALED, ks, new, b"", [(number(item[:2]), item[2:34], y) for item, y in zip(items, ys)])
    task.request_hash = request_hash
    response = Record(values=concat(item[34:] for item in items), proof=proof, partial=partial, root=root, signature=signature)
    assert (error_of(f.convicts, task, i, response) is None and f.convicts(task, i, response)) == v["convicts"]
