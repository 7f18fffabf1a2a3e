"""Tests of the page on reading lattice objects."""
from notation import concat, fields, number, pieces, split, u16, xor
from vectors import X, error_of, reads, same, tae1_shares, uncertified


def decode_response(share, answer):
    values = pieces(answer[5:], 32)
    return dict(zip(share, zip(values[::2], values[1::2]), strict=True))


@reads("testdata/tae1/ring-seeds.json")
def seeds(spec, v):
    f, obj, request, answers = spec[1], X(v["object"]), X(v["request"]), list(map(X, v["answers"]))
    want = v.get("error")
    refusal = error_of(f.check_seed_request, request[2], request[1], request[3], request[4])
    assert (refusal == "invalid") == (want == "invalid")
    if refusal:
        assert all(answer[1] == 1 for answer in answers)
        return

    ks = uncertified(obj, v["n"], v["t"], number(obj[30:32]))
    shares, keys = tae1_shares(spec, ks, v["keys"]), len(f.key_sets(ks))
    _, x, tags, opening = fields(request[30 + request[29]:], [2, 32, 16 * keys, 99])
    item = x, u16(keys) + tags, opening
    for node, answer in zip(v["nodes"], answers, strict=True):
        assert error_of(f.node_seeds, ks, shares[node], *item) == (want if want == "badproof" else None)
        if want == "badproof":
            assert answer == bytes([1, 0, 12]) + bytes(2 + 64 * len(shares[node]))
        elif node != v.get("liar"):
            values = f.node_seeds(ks, shares[node], *item).values()
            assert answer == bytes([1, 0, 0]) + u16(v["left"]) + concat(mask + seed for mask, seed in values)
    if want == "badproof":
        return

    responses = [decode_response(shares[node], answer) for node, answer in zip(v["nodes"], answers)]
    assert error_of(f.combine_seeds, ks, responses) == want
    if not want:
        total, body_key = f.combine_seeds(ks, responses)
        _, masked, _ = split(obj, [66 + 16 * keys, 32])
        assert xor(masked, total).hex() == v["secret"] and same(body_key, v["body_key"])
