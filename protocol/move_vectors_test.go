package protocol

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"testing"

	"github.com/tae/tae/dprf"
)

func TestVectorsRotate(t *testing.T) {
	e := fixedCluster(t, 3, 2).later(t, 3)
	messages := []Message{{sequence(3), nil}, {sequence(300), []byte("aad")}}
	enc := encryptMessages(e.each[0].cert, e.author, messages, fixed32("b move"), fixed32("seed move"))
	if err := e.each[0].runEncrypt(enc, e.all(), false); err != nil {
		t.Fatal(err)
	}
	var made []vector
	objects := enc.Objects()
	for n := 2; n <= 3; n++ { // a fresh object moves, then a moved one
		pair := serveEpochs(t, e.each[n-2], e.each[n-1])
		pair.each = e.each
		var moved [][]byte
		for _, detail := range []bool{false, true} {
			q := dprf.SetOf(1, 3)
			if detail {
				q = pair.all()
			}
			var requests, answers [][]byte
			var nodes []int
			rotated := pair.rotateRound(t, q, detail, func(node int, answer []byte) []byte {
				nodes, answers = append(nodes, node), append(answers, bytes.Clone(answer))
				return answer
			}, objects...)
			rot, _ := NewRotation(e.each[n-2].cert, pair.cert, testAuthor, headersOf(t, objects...))
			round, _ := rot.Round(q, detail)
			requests = append(requests, round.Request())
			// The same request with a bad tag of key 0 in its first item.
			bad := bytes.Clone(requests[0])
			bad[30+q.Size()+6+67] ^= 1
			var refused [][]byte
			for _, node := range nodes {
				refused = append(refused, pair.servers[node].Handle(pair.caller(), bad))
			}
			var tokens [][]byte
			moved = nil
			for i, r := range rotated {
				tokens, moved = append(tokens, r.Token.Append(nil)), append(moved, apply(t, r.Token, objects[i]))
			}
			made = append(made, vector{"n": 3, "t": 2, "old_keys": hxs(e.each[n-2].rawKeys()), "new_keys": hxs(pair.rawKeys()), "from": n - 1, "to": n,
				"detail": detail, "nodes": nodes, "request": hx(requests[0]), "answers": hxs(answers), "bad_request": hx(bad), "bad_answers": hxs(refused),
				"objects": hxs(objects), "tokens": hxs(tokens), "moved": hxs(moved), "aads": []string{"", hx([]byte("aad"))}, "plaintexts": hxs([][]byte{sequence(3), sequence(300)})})
		}
		objects = moved
	}
	checkVectors(t, "rotate", made)
	for i, v := range loadVectors(t, "rotate") {
		old, keys := v.list(t, "old_keys"), v.list(t, "new_keys")
		for what, req := range map[string][]byte{"": v.bytes(t, "request"), "bad_": v.bytes(t, "bad_request")} {
			for k, answer := range v.list(t, what+"answers") {
				if node := int(v["nodes"].([]any)[k].(float64)); !bytes.Equal(answer, refMove(3, 2, node, old, keys, req)) {
					t.Errorf("vector %d: %sanswer of node %d", i, what, node)
				}
			}
		}
		for k, object := range v.list(t, "objects") {
			keyset, header := object[14:30], object[:101+48+32]
			source := refChild(keyset, 1, v.int("from"), object[32:99])
			id := refMovedID(keyset, 1, source)
			delta := refXOR(refF(old, refMovedID(keyset, 1, object[32:99])), refF(keys, id))
			proof := append(refU16(3), refTags(keys, 1, id)...)
			if !bytes.Equal(v.list(t, "tokens")[k], refToken(1, header, v.int("to"), id, proof, delta)) {
				t.Errorf("vector %d: token %d", i, k)
			}
			want := slices.Concat(object[:30], refU16(v.int("to")), source, proof, refXOR(object[149:181], delta), object[181:])
			if !bytes.Equal(v.list(t, "moved")[k], want) {
				t.Errorf("vector %d: moved object %d", i, k)
			}
			if m, _, err := refOpen(keys, want, v.list(t, "aads")[k]); err != nil || !bytes.Equal(m, v.list(t, "plaintexts")[k]) {
				t.Errorf("vector %d: moved object %d does not open: %v", i, k, err)
			}
		}
	}
}

func headersOf(t testing.TB, objects ...[]byte) (headers []*Header) {
	t.Helper()
	for _, object := range objects {
		h, _ := header(t, object)
		headers = append(headers, h)
	}
	return headers
}

func TestVectorsRotate3(t *testing.T) {
	e := fixedCluster3(t, 3, 2, "rotate").later3(t, 3)
	for i, v := range checkVectors3(t, "rotate", e.moveVectors(t)) {
		from, to := v.int("from"), v.int("to")
		old, made := e.each[from-1], e.each[to-1]
		req := v.bytes(t, "request")
		objects, moved := v.list(t, "objects"), v.list(t, "moved")
		keyset := objects[0][14:30]
		var ids, next, leaves [][]byte
		for _, object := range objects {
			ids = append(ids, refMovedID(keyset, 3, object[32:99]))
			next = append(next, refMovedID(keyset, 3, refChild(keyset, 3, from, object[32:99])))
			leaves = append(leaves, ref3Leaf(next[len(next)-1]))
		}
		root, _ := ref3Tree(leaves, 0)
		signed := ref3Signed(keyset, to, len(objects), root)
		hash := refH("tae/v1/request", req)
		for k, answer := range v.list(t, "answers") {
			node := k + 1
			s := &refMoveStatement{keyset: keyset, epoch: from, to: to, generation: 1, node: node, public: ref3Base(old.own(node)).Encode(nil),
				newPublic: ref3Base(made.own(node)).Encode(nil), ids: ids, made: next}
			f := [][]byte{keyset, {3}, refU16(from), refU16(1), refU16(to), refU16(1), refU32(1), {byte(node)}, hash[:], refU16(len(ids))}
			rest := answer[2:]
			for j := range ids {
				want := made.value(node, next[j])
				want.Subtract(want, old.value(node, ids[j]))
				if !bytes.Equal(rest[:32], want.Encode(nil)) {
					t.Errorf("vector %d: value %d of node %d", i, j, node)
				}
				s.values = append(s.values, rest[:32])
				f = append(f, refU16(j), ids[j], next[j], rest[:32])
				rest = rest[32:]
			}
			if !s.verify(rest[:96]) {
				t.Errorf("vector %d: proof of node %d", i, node)
			}
			if !bytes.Equal(rest[96:144], ref3Sign(made.sigShare(node), signed)) {
				t.Errorf("vector %d: partial signature of node %d", i, node)
			}
			digest := refH("tae/v1/rotate-answer", append(f, rest[:96], rest[96:144], root)...)
			if !ed25519.Verify(old.cert.Members[k][:], append([]byte("\x0dtae/v1/answer"), digest[:]...), rest[144:]) {
				t.Errorf("vector %d: signature of node %d", i, node)
			}
		}
		signature := ref3Sign(made.g[0], signed)
		for k, object := range objects {
			_, path := ref3Tree(leaves, k)
			proof := slices.Concat(refU16(k), refU16(len(objects)), signature, bytes.Join(path, nil))
			delta := made.y(next[k])
			delta.Subtract(delta, old.y(ids[k]))
			h, body := header(t, object)
			if !bytes.Equal(v.list(t, "tokens")[k], refToken(3, object[:len(object)-len(body)], to, next[k], proof, delta.Encode(nil))) {
				t.Errorf("vector %d: token %d", i, k)
			}
			masked := ref3Sum(ref3Point(h.Masked[:]), delta).Encode(nil)
			want := slices.Concat(object[:30], refU16(to), refChild(keyset, 3, from, object[32:99]), proof, masked, body)
			if !bytes.Equal(moved[k], want) {
				t.Errorf("vector %d: moved object %d", i, k)
			}
			public := made.cert.SigPoly[0]
			if m, _, err := ref3Open(refRules{}, public[:], made.y(next[k]), want, v.list(t, "aads")[k]); err != nil || !bytes.Equal(m, v.list(t, "plaintexts")[k]) {
				t.Errorf("vector %d: moved object %d does not open: %v", i, k, err)
			}
		}
		// This implementation makes the same of them.
		rot, err := NewRotation(old.cert, made.cert, testAuthor, headersOf(t, objects...))
		if err != nil {
			t.Fatal(err)
		}
		round, _ := rot.VerifiedRound(dprf.SetOf(1, 2))
		if !bytes.Equal(round.Request(), req) {
			t.Errorf("vector %d: request", i)
		}
		for k, answer := range v.list(t, "answers")[:2] {
			if err := round.Add(k+1, answer); err != nil {
				t.Errorf("vector %d: %v", i, err)
			}
		}
		for k, token := range round.Tokens() {
			if !bytes.Equal(token.Append(nil), v.list(t, "tokens")[k]) {
				t.Errorf("vector %d: token %d", i, k)
			}
		}
	}
}

// fixedMove is a node's answer with a proof from given randomness.
func (e *epochs3) fixedMove(t testing.TB, round *VerifiedRotateRound, old *cluster3, node int) []byte {
	t.Helper()
	real := e.servers[node].Handle(e.caller(), round.Request())
	a, _, err := round.open(node, real)
	if err != nil {
		t.Fatal(err)
	}
	s := &refMoveStatement{keyset: e.cert.Keyset[:], epoch: int(old.cert.Epoch), to: int(e.cert.Epoch), generation: 1, node: node,
		public: ref3Base(old.own(node)).Encode(nil), newPublic: ref3Base(e.own(node)).Encode(nil)}
	for i := range a.ids {
		s.ids, s.made, s.values = append(s.ids, a.ids[i][:]), append(s.made, a.move.ids[i][:]), append(s.values, a.values[i][:])
	}
	a.move.proof = [96]byte(s.prove(old.own(node), e.own(node), fixed("system")))
	signature := sigSign(e.private[node-1], a)
	n := 2 + 32*len(a.ids)
	return slices.Concat(real[:n], a.move.proof[:], a.partial[:], signature[:])
}

func (e *epochs3) moveVectors(t testing.TB) (made []vector) {
	_, objects := e.each[0].make3(t, fixed32("b move"), fixed32("seed move"), Message{sequence(3), nil}, Message{sequence(300), []byte("aad")}, Message{nil, nil})
	for n := 2; n <= 3; n++ {
		pair := &epochs3{&cluster3{}, e.each}
		*pair.cluster3 = *e.each[n-1]
		tc := *pair.testCluster
		pair.testCluster = &tc
		pair.servers = make([]*Server, 4)
		for node := 1; node <= 3; node++ {
			pair.servers[node] = serverOf(node, allowAll, e.each[n-2], e.each[n-1])
		}
		rot, err := NewRotation(e.each[n-2].cert, pair.cert, testAuthor, headersOf(t, objects...))
		if err != nil {
			t.Fatal(err)
		}
		round, _ := rot.VerifiedRound(1<<3 - 1)
		req := round.Request()
		var answers, tokens, moved [][]byte
		for node := 1; node <= 3; node++ {
			answers = append(answers, pair.fixedMove(t, round, e.each[n-2], node))
			if err := round.Add(node, answers[node-1]); err != nil {
				t.Fatal(err)
			}
		}
		for i, token := range round.Tokens() {
			tokens, moved = append(tokens, token.Append(nil)), append(moved, apply(t, token, objects[i]))
		}
		made = append(made, vector{"n": 3, "t": 2, "from": n - 1, "to": n, "old_certificate": hx(e.each[n-2].cert.Append(nil)), "new_certificate": hx(pair.cert.Append(nil)),
			"old_shares": hxs([][]byte{ref3LE(e.each[n-2].share(1)), ref3LE(e.each[n-2].share(2)), ref3LE(e.each[n-2].share(3))}),
			"new_shares": hxs([][]byte{ref3LE(pair.share(1)), ref3LE(pair.share(2)), ref3LE(pair.share(3))}),
			"request":    hx(req), "answers": hxs(answers), "objects": hxs(objects), "tokens": hxs(tokens), "moved": hxs(moved),
			"aads": []string{"", hx([]byte("aad")), ""}, "plaintexts": hxs([][]byte{sequence(3), sequence(300), nil})})
		objects = moved
	}
	return made
}

// fixedMoveEvidence is what node 2 signs of a rotation, changed as named.
func (e *epochs3) fixedMoveEvidence(t testing.TB, what string) *Evidence {
	t.Helper()
	_, objects := e.each[0].make3(t, fixed32("b move"), fixed32("seed move"), Message{sequence(3), nil}, Message{sequence(300), []byte("aad")})
	rot, err := NewRotation(e.each[0].cert, e.cert, testAuthor, headersOf(t, objects...))
	if err != nil {
		t.Fatal(err)
	}
	round, _ := rot.VerifiedRound(dprf.SetOf(2))
	a, _, err := round.open(2, e.fixedMove(t, round, e.each[0], 2))
	if err != nil {
		t.Fatal(err)
	}
	switch what {
	case "a rotation, wrong value":
		a.values[1] = a.values[0]
	case "a rotation, partial on another message":
		a.partial = [48]byte(ref3Sign(e.sigShare(2), fixed("another message")))
	}
	a.signature = sigSign(e.private[1], a)
	return &Evidence{*a}
}
