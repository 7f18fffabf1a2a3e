package protocol

import (
	"bytes"
	"testing"
)

// A node verifies the signature of an object once, and an object that differs in one bit is
// refused all the same.
func TestVerifiedOnce(t *testing.T) {
	c := newTestCluster3(t, 3, 2)
	objects, errs := c.encrypt3(t, []int{1, 2}, honest, Message{Plaintext: []byte("a")}, Message{Plaintext: []byte("b")})
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	items := make([]item3, len(objects))
	for i, object := range objects {
		h, _, err := ParseHeader(object)
		if err != nil {
			t.Fatal(err)
		}
		items[i] = item3{id: h.ID(), index: h.Index, count: h.Count, proof: h.Proof}
	}
	known := new(verified)
	count := func() (n int) {
		for i := range known.slots {
			if known.slots[i].Load() != nil {
				n++
			}
		}
		return n
	}
	verify := func(it item3) bool {
		good, err := c.cert.verifyProofs([]item3{it}, known)
		if err != nil {
			t.Fatal(err)
		}
		return good[0]
	}
	if !verify(items[0]) || count() != 1 {
		t.Fatalf("%d signatures are remembered", count())
	}
	// The other one has the same signature. Nothing is verified any more: a certificate
	// without keys would panic.
	sig := c.cert.public.sig
	c.cert.public.sig = nil
	if !verify(items[1]) || !verify(items[0]) {
		t.Error("what is remembered is not good")
	}
	c.cert.public.sig = sig
	for bit := range 8 * len(items[0].proof) {
		bad := items[0]
		bad.proof = bytes.Clone(bad.proof)
		bad.proof[bit/8] ^= 1 << (bit % 8)
		if verify(bad) {
			t.Errorf("bit %d of the proof does not matter", bit)
		}
	}
	for _, change := range []func(*item3){
		func(it *item3) { it.id[0] ^= 1 },
		func(it *item3) { it.index ^= 1 },
	} {
		bad := items[0]
		if change(&bad); verify(bad) {
			t.Error("a proof is good for something else")
		}
	}
	if count() != 1 {
		t.Errorf("%d signatures are remembered, and one was good", count())
	}
}
