"""Tests of terms, certificates, key generation, reshares and repairs."""
from groups import G, G2, decode, to_scalar
from notation import ED25519_PUBLIC, Dispute, Failure, Record, concat, fields, pieces
from vectors import X, certified, error_of, named, reads


@reads("testdata/conformance/terms.json", "testdata/conformance/terms-2.json")
def terms(spec, v):
    assert error_of(spec[1].take_terms, X(v["terms"])) == v.get("error")


@reads("testdata/conformance/certificates.json")
def certificates(spec, v):
    assert error_of(spec[3].open_certificate, list(map(X, v["configured"])), X(v["certificate"])) == v.get("error")


@reads("testdata/tae1/certificate.json", "testdata/tae3/certificate.json", only=lambda v: not v["certificate"].startswith("sha256:"))
def certificate_digests(spec, v):
    ks = certified(spec, X(v["certificate"]))
    assert (ks.digest.hex(), ks.members) == (v["digest"], [ED25519_PUBLIC(X(seed)) for seed in v["node_seeds"]])


@reads("testdata/conformance/keysets.json")
def keysets(spec, v):
    cluster = named(spec, v["name"])
    f, ks = cluster.f, cluster.ks
    for i, share in cluster.shares.items():
        if ks.suite == 3:
            f.check_share(ks, i, share)
        else:
            assert all(f.key_hash(b"key-check", ks, D, share[D]) in X(v["certificate"]) for D in share)


@reads("testdata/tae1/keygen.json")
def whole_attempts(spec, v):
    f, (ks, _) = spec[1], spec[1].take_terms(X(v["terms"]))
    node_keys, seeds = [dict(enumerate(map(X, v[field]), 1)) for field in ("node_seeds", "contribution_seeds")]

    def statements(kind, payloads):
        return [f.make_statement(ks, None, kind, i, node_keys[i], payload).hex() for i, payload in payloads.items()]

    commits, checks = {i: f.commit_payload(ks, i, seeds[i]) for i in seeds}, {}
    for receiver in seeds:
        reveals = {i: f.make_reveal(ks, i, node_keys[i], seeds[i], receiver) for i in seeds}
        assert all(reveals[i].hex() == v["reveals"][f"{i} {receiver}"] for i in seeds if i != receiver)
        revealed = {i: f.open_reveal(ks, i, receiver, commits, reveals[i]) for i in seeds}
        checks[receiver] = f.check_payload(ks, None, commits, f.make_share(ks, receiver, revealed))
    keys = f.compare_checks(ks, checks)
    signatures = {i: f.sign(node_keys[i], b"tae/v1/epoch-certificate", f.certificate_digest(ks, keys)) for i in seeds}
    assert v["statements"] == {"proposal": statements(1, {1: ks.terms}), "commit": statements(2, commits),
                               "check": statements(3, checks), "certify": statements(4, signatures)}
    assert X(v["certificate"]) == b"TAEC\1" + ks.terms + keys + concat(signatures.values())


@reads("testdata/conformance/attempts.json")
def attempts(spec, v):
    f, (ks, _) = spec[1], spec[1].take_terms(X(v["terms"]))

    def payloads(kind, statements):
        return {i: f.open_statement(ks, None, kind, i, X(statement)) for i, statement in enumerate(statements, 1)}

    def first_member():
        commits = payloads(2, v["commits"])
        revealed = {i: f.open_reveal(ks, i, 1, commits, X(v["reveals"][i - 1])) for i in range(2, ks.n + 1)}
        revealed[1] = {D: f.contribution(ks, X(v["contribution_seed"]), D) for D in f.held(ks, 1)}
        f.compare_checks(ks, payloads(3, v["checks"]))
        return [key.hex() for key in f.make_share(ks, 1, revealed).values()]

    assert error_of(first_member) == v.get("error")
    assert "error" in v or first_member() == v["keys"]


def polynomials(encoded):
    t = encoded[1]
    _, S, Z = fields(encoded, [2, 32 * t, 96 * t])
    return Record(t=t, S=[decode(G, c) for c in pieces(S, 32)], Z=[decode(G2, c) for c in pieces(Z, 96)])


def follow(f, run, phases):
    """Reads the payloads of a run. Returns the member at fault, 0 after a dispute, or None."""
    complaints, earlier = [], []
    for phase, payloads in enumerate(phases, 1):
        for i, payload in payloads.items():
            try:
                rest = f.open_payload(run, phase, i, payload, earlier)
                if phase == 1:
                    f.read_group_keys(run, i, rest)
                elif phase == 2:
                    f.read_deals(run, i, rest)
                elif phase == 3:
                    complaints += [(dealer, g, i) for dealer, g in f.read_responses(run, i, rest)]
                else:
                    return f.judge_complaint(run, i, sorted((g, k) for dealer, g, k in complaints if dealer == i), rest)
            except Failure as error:
                return 0 if isinstance(error, Dispute) else i
        earlier = list(payloads.values())
    return None


def by_group(f, scalars):
    return {g: to_scalar(f.GROUPS[g], X(text)) for g, text in enumerate(scalars, 1)}


def check_result(f, run, me, group_secrets, shares, public):
    assert {g: f.group_secret(run, me, g) for g in f.GROUPS} == by_group(f, group_secrets)
    for (g, share), polynomial in zip(by_group(f, shares).items(), (public.S, public.Z), strict=True):
        assert f.finish_run(run, g, {i: f.received_value(run, me, g, i) for i in run.dealers}) == (polynomial, share)


def check_sender(f, run, me, phases):
    """An honest member's payloads follow from its seed and the others' payloads."""
    keys, deals, responses = [list(payloads.values()) for payloads in phases[:3]]
    assert f.make_group_keys(run, me) == phases[0][me.i]
    assert me.i not in run.dealers or f.make_deals(run, me, keys) == phases[1][me.i]
    assert f.make_responses(run, me, deals) == phases[2][me.i]
    if len(phases) == 4 and me.i in phases[3]:
        complaints = sorted((g, k) for k, payload in phases[2].items()
                            for dealer, g in f.read_responses(run, k, f.open_payload(run, 3, k, payload, deals)) if dealer == me.i)
        assert f.make_justifications(run, me, keys, responses, complaints) == phases[3][me.i]


def seed_of(i):
    """The seed of a member or helper in the conformance vectors."""
    return bytes([i]) * 32


@reads("protocol/dkg/testdata/run.json", "protocol/dkg/testdata/run-3-of-4.json")
def whole_run(spec, v):
    f = spec[3]
    run = f.start_run(X(v["Session"]), v["N"], v["T"], None, {i: i for i in range(1, v["N"] + 1)})
    phases = [dict(enumerate(map(X, v["Payloads"][phase]), 1)) for phase in ("group keys", "deals", "responses")]
    assert follow(f, run, phases) is None
    for i in run.members:
        me = Record(i=i, seed=X(v["Seeds"][i - 1]))
        check_sender(f, run, me, phases)
        check_result(f, run, me, v["GroupSecrets"][i - 1], v["Shares"][i - 1], polynomials(X(v["Public"])))


@reads("testdata/conformance/runs.json", "testdata/conformance/runs-2.json")
def runs(spec, v):
    f, base = spec[3], polynomials(X(v["base"])) if "base" in v else None
    dealers = {i: index for i, index in enumerate(v.get("old_indices", [1, 2, 3]), 1) if index}
    run = f.start_run(X(v["agreed"]), 3, 2, base, dealers)
    phases = [{int(i): X(payload) for i, payload in phase.items()} for phase in v["payloads"]]
    assert follow(f, run, phases) == v.get("faulty")
    if "faulty" not in v:
        me = Record(i=2, seed=seed_of(2), old_shares=by_group(f, v.get("old_shares", [])))
        check_sender(f, run, me, phases)
        check_result(f, run, me, v["group_secrets"], v["shares"], polynomials(X(v["public"])))
    elif len(phases) == 4 and v["faulty"] == 3:
        # Member 1 is honest, and has complained or justified.
        check_sender(f, run, Record(i=1, seed=seed_of(1)), phases)


@reads("testdata/conformance/repairs.json", "testdata/conformance/repairs-2.json")
def repairs(spec, v):
    f, public, lost, others = spec[3], polynomials(X(v["public"])), 2, {1: 3, 3: 1}

    def scalars(payload):
        return [to_scalar(group, part) for group, part in zip((G, G2), pieces(payload[-64:], 32))]

    def repair():
        held = {i: scalars(concat(map(X, v["helper_shares"][str(i)]))) for i in others}
        for i in others:
            f.check_share(public, i, Record(s=held[i][0], z=held[i][1]))
        computed, stated, shares = [], [], []
        for g, (group, polynomial) in enumerate([(G, public.S), (G2, public.Z)]):
            blindings = {i: {k: decode(group, fields(X(v["blindings"][str(i)]), [36, 32, 96])[1 + g])} for i, k in others.items()}
            sent = {i: scalars(X(v["private"][f"{i} {k}"]))[g] for i, k in others.items()}
            computed.append({i: f.helper_term(group, others, lost, i, held[i][g], {k: sent[i]}, {k: sent[k]}, blindings)
                             for i, k in others.items()})
            stated.append({i: scalars(X(v["terms"][str(i)]))[g] for i in others})
            shares.append(f.recover(group, polynomial, lost, stated[g], blindings))
        return computed == stated and shares

    assert [f.draw_blinding(seed_of(1), X(v["session"]), g, others, lost, 1, 3) for g in f.GROUPS] == scalars(X(v["private"]["1 3"]))
    assert error_of(repair) == v.get("error")
    assert "error" in v or repair() == scalars(concat(map(X, v["shares"])))
