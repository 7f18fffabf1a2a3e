package protocol

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/tae/tae/sig"
	"github.com/tae/tae/sig/bls"
)

// TestVectors3LayeredResponses covers the exchanges behind the file of layered.json. Proofs
// are randomized, so the stored responses are verified instead of being made again: the
// client must accept them and arrive at the released objects.
func TestVectors3LayeredResponses(t *testing.T) {
	const name = "layered-responses"
	l, released := newLayered3(t, 4), loadVectors3(t, "layered")
	var made, stored []vector
	if !*update {
		stored = loadVectors3(t, name)
	}
	exchange := func(op Op, epoch, node int, request []byte, add func(int, []byte) error) {
		t.Helper()
		c, response := l[epoch-1], l.ask(epoch, node, request)
		if len(made) < len(stored) {
			fresh := response
			response = stored[len(made)].bytes(t, "answer")
			if got, want := withoutRandomness3(op, fresh), withoutRandomness3(op, response); !bytes.Equal(got, want) {
				t.Errorf("%v, epoch %d, node %d: got the response %x, want %x", op, epoch, node, got, want)
			}
		}
		noError3(t, add(node, response))
		made = append(made, vector{"what": op.String(), "epoch": epoch, "node": node, "certificate": hx(c.cert.Append(nil)),
			"share": hx(ref3LE(c.share(node))), "signature_share": hx(c.sigShare(node).FillBytes(make([]byte, 32))),
			"client": hx(c.author.Key[:]), "request": hx(request), "answer": hx(response)})
	}
	for i, v := range released[:len(l)] {
		epoch, object, seed := i+1, v.bytes(t, "object"), (*[32]byte)(v.bytes(t, "seed"))
		var got []byte
		if epoch == 1 {
			var body bytes.Buffer
			s, err := newFile(l[0].cert, ModeLayered, l[0].author, nil, &body, fixed32("b"), seed)
			noError3(t, err)
			_, err = s.Write(v.bytes(t, "plaintext"))
			noError3(t, err)
			noError3(t, s.FinishBody())
			r, err := s.VerifiedRound(l[0].all())
			noError3(t, err)
			for _, node := range []int{1, 2} {
				exchange(OpEncrypt, epoch, node, r.Request(node), r.Add)
			}
			got = slices.Concat(s.Header(), body.Bytes())
		} else {
			before := released[i-1].bytes(t, "object")
			r := l.rotateRound(t, before, seed)
			for _, node := range []int{2, 3} {
				exchange(OpRotate, epoch, node, r.Request(), r.Add)
			}
			got = applyLayered(t, r.Tokens()[0], before)
		}
		if !bytes.Equal(got, object) {
			t.Errorf("epoch %d: got the object %x, want %x", epoch, got, object)
		}

		h, body := header(t, object)
		r, err := l.decryptRound(h, true)
		noError3(t, err)
		for _, node := range []int{1, 3} {
			exchange(OpDecrypt, epoch, node, r.Request(), r.Add)
		}
		opened, err := r.Unmask(0)
		noError3(t, err)
		s, err := opened.Stream(bytes.NewReader(body), nil)
		noError3(t, err)
		if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, v.bytes(t, "plaintext")) {
			t.Errorf("epoch %d: got the plaintext %x, %v, want %s", epoch, got, err, v["plaintext"])
		}
	}
	checkVectors3(t, name, made)
}

// withoutRandomness3 cuts the proof, and the node's signature that covers it, out of a response.
func withoutRandomness3(op Op, response []byte) []byte {
	proof, partial := 64, bls.SignatureSize
	switch op {
	case OpDecrypt:
		partial = 0
	case OpRotate:
		proof = 96
	}
	end := len(response) - sig.Size
	return slices.Concat(response[:end-partial-proof], response[end-partial:end])
}
