package protocol

import (
	"bytes"
	"errors"
	"testing"

	"github.com/tae/tae/dprf"
)

// A node rotates forward only, into the active epoch only, between exactly the epochs,
// attempts and generation that it holds, for callers with the right to rotate only.
func TestRotateRefusals(t *testing.T) {
	e := newTestCluster(t, 3, 2).later(t, 4)
	objects := e.each[1].encrypt(t, e.all(), false, Message{}, Message{})
	var headers []*Header
	for _, o := range objects {
		h, _ := header(t, o)
		headers = append(headers, h)
	}
	r, err := NewRotation(e.each[1].cert, e.cert, testAuthor, headers)
	if err != nil {
		t.Fatal(err)
	}
	round, _ := r.Round(dprf.SetOf(1, 2), true)
	good := round.Request()
	tail := 30 + 2 // the new epoch, behind two nodes
	if codeOf(e.servers[1].Handle(e.caller(), good)) != CodeOK {
		t.Fatal("an honest request is refused")
	}
	set := func(at int, v byte) []byte { b := bytes.Clone(good); b[at] = v; return b }
	both := func(from, to byte) []byte { b := set(22, from); b[tail+1] = to; return b }
	for what, c := range map[string]struct {
		req  []byte
		code Code
	}{
		"an epoch that is not held":           {set(22, 9), CodeUnknownEpoch},
		"another attempt":                     {set(24, 2), CodeUnknownEpoch},
		"another generation":                  {set(28, 1), CodeGeneration},
		"into a retired epoch":                {both(2, 3), CodeEpochRetired},
		"into an epoch that is not held":      {both(2, 5), CodeUnknownEpoch},
		"into epoch 0":                        {both(2, 0), CodeUnknownEpoch},
		"into another attempt":                {set(tail+3, 2), CodeUnknownEpoch},
		"from the active epoch to itself":     {both(4, 4), CodeUnknownEpoch},
		"backward":                            {both(4, 2), CodeEpochRetired},
		"a quorum without this node":          {set(30, 0), CodeMalformed},
		"a mode that is not served":           {set(3, byte(ModeLattice)), CodeMode},
		"the items cut off":                   {good[:len(good)-1], CodeMalformed},
		"the new epoch cut off":               {good[:tail+3], CodeMalformed},
		"one byte too many":                   {append(bytes.Clone(good), 0), CodeMalformed},
		"no items":                            {append(bytes.Clone(good[:tail+4]), 0, 0), CodeMalformed},
		"a flag of 2":                         {set(tail+6+32, 2), CodeMalformed},
		"flag 0 with a source":                {set(tail+6+34, 1), CodeMalformed},
		"flag 1 from epoch 0":                 {set(tail+6+32, 1), CodeMalformed},
		"flag 1 from the object's epoch":      {func() []byte { b := set(tail+6+32, 1); b[tail+6+34] = 2; return b }(), CodeMalformed},
		"a rotate request framed as decrypt":  {set(1, byte(OpDecrypt)), CodeMalformed},
		"a rotate request framed as encrypt":  {set(1, byte(OpEncrypt)), CodeEpochRetired},
		"another suite":                       {set(2, 3), CodeMalformed},
		"an epoch that is held in no state":   {good, CodeUnknownEpoch},
		"without the right, and may decrypt":  {good, CodeDenied},
		"the epochs have other layers":        {good, CodeUnknownEpoch},
		"the epochs have other numbers of t":  {good, CodeUnknownEpoch},
		"more items than the new terms allow": {good, CodeTooLarge},
	} {
		server := e.server(t, 1, func(_ Caller, _ string, op Op, _ int) *Refusal {
			if op == OpRotate && what == "without the right, and may decrypt" {
				return refuse(CodeDenied, "no")
			}
			return nil
		})
		k := *e.servers[1].keysets[e.cert.Keyset]
		k.Epochs = map[uint16]*Epoch{}
		for n, x := range e.servers[1].keysets[e.cert.Keyset].Epochs {
			y := *x
			cert := *x.Certificate
			y.Certificate = &cert
			k.Epochs[n] = &y
		}
		k.Active = k.Epochs[4]
		switch what {
		case "an epoch that is held in no state":
			k.Epochs[2].State = 0
		case "the epochs have other layers":
			k.Epochs[2].Certificate.Layers = 3
		case "the epochs have other numbers of t":
			k.Epochs[2].Certificate.T = 3
		case "more items than the new terms allow":
			k.Active.Certificate.Limits.MaxBatch = 1
		}
		server.keysets[e.cert.Keyset] = &k
		answer := server.Handle(e.caller(), c.req)
		if got := codeOf(answer); got != c.code {
			t.Errorf("%s: code %d, want %d", what, got, c.code)
		}
	}
	// The right to rotate is for nothing else.
	server := e.server(t, 1, func(_ Caller, _ string, op Op, _ int) *Refusal {
		if op != OpRotate {
			return refuse(CodeDenied, "no")
		}
		return nil
	})
	d, _ := NewDecryption(e.each[1].cert, headers)
	rd, _ := d.Round(dprf.SetOf(1, 2), false)
	if got := codeOf(server.Handle(e.caller(), rd.Request())); got != CodeDenied {
		t.Errorf("decrypted with the right to rotate: code %d", got)
	}
}

// What the client side refuses before anything is asked.
func TestRotationChecks(t *testing.T) {
	e := newTestCluster(t, 3, 2).later(t, 3)
	h, _ := header(t, e.each[0].encrypt(t, e.all(), false, Message{})[0])
	fits := func(from, to *Certificate, headers ...*Header) bool {
		_, err := NewRotation(from, to, testAuthor, headers)
		return err == nil
	}
	change := func(c *Certificate, f func(*Certificate)) *Certificate { o := *c; f(&o); return &o }
	one, two, three := e.each[0].cert, e.each[1].cert, e.each[2].cert
	if !fits(one, three, h) || !fits(one, two, h, h) {
		t.Fatal("a good rotation is refused")
	}
	for what, bad := range map[string]bool{
		"no object":             fits(one, two),
		"too many":              fits(one, change(two, func(c *Certificate) { c.Limits.MaxBatch = 1 }), h, h),
		"backward":              fits(two, one, h),
		"to the same epoch":     fits(one, one, h),
		"from another epoch":    fits(two, three, h),
		"another keyset":        fits(one, change(two, func(c *Certificate) { c.Keyset[0] ^= 1 }), h),
		"another suite":         fits(one, change(two, func(c *Certificate) { c.Suite = SuiteTAE3 }), h),
		"another n":             fits(one, change(two, func(c *Certificate) { c.N = 4 }), h),
		"another generation":    fits(one, change(two, func(c *Certificate) { c.Generation = 1 }), h),
		"a mode no longer made": fits(one, change(two, func(c *Certificate) { c.Modes = ModesOf(ModeLayered) }), h),
	} {
		if bad {
			t.Errorf("%s: accepted", what)
		}
	}
	c3 := fixedCluster3(t, 3, 2, "checks").later3(t, 2)
	_, objects := c3.each[0].make3(t, fixed32("b"), fixed32("seed"), Message{}, Message{})
	h3, _ := header(t, objects[0])
	if fits(c3.each[0].cert, c3.cert, h3, h3) {
		t.Error("tae3: an object twice")
	}
}

// A token is a compare-and-set: applied twice it changes nothing, and to another
// object, or another state, it does not apply.
func TestGameToken(t *testing.T) {
	e := newTestCluster(t, 3, 2).later(t, 2)
	objects := e.each[0].encrypt(t, e.all(), false, Message{Plaintext: []byte("one")}, Message{Plaintext: []byte("two")})
	token := e.rotateRound(t, e.all(), true, nil, objects[0])[0].Token
	moved := apply(t, token, objects[0])
	h, body := header(t, moved)
	again, changed, err := token.Apply(h)
	if err != nil || changed || !bytes.Equal(append(again.Append(nil), body...), moved) {
		t.Errorf("applied twice: changed %v, %v", changed, err)
	}
	// Control: adding the difference again would undo the move.
	undone := *h
	if err := token.addDelta(&undone.Masked, &token.Delta); err != nil {
		t.Fatal(err)
	}
	if old, _ := header(t, objects[0]); undone.Masked != old.Masked {
		t.Error("control")
	}
	other, _ := header(t, objects[1])
	if _, _, err := token.Apply(other); !errors.Is(err, ErrTokenObject) {
		t.Errorf("another object: %v", err)
	}
	for at := 11; at < len(objects[0])-64-3; at++ {
		b := bytes.Clone(objects[0])
		b[at] ^= 1
		h, _, err := ParseHeader(b)
		if err != nil {
			continue
		}
		if _, _, err := token.Apply(h); !errors.Is(err, ErrTokenObject) {
			t.Errorf("byte %d changed: %v", at, err)
		}
	}
	// No altered token gives an object that opens.
	b := token.Append(nil)
	for at := range b {
		c := bytes.Clone(b)
		c[at] ^= 1
		token, err := ParseToken(c)
		if err != nil {
			continue
		}
		h, body := header(t, objects[0])
		next, _, err := token.Apply(h)
		if err != nil {
			continue
		}
		if e.accepted(append(next.Append(nil), body...), nil) {
			t.Errorf("byte %d of the token changed, and the object opens", at)
		}
	}
	for _, b := range [][]byte{nil, b[:len(b)-1], append(bytes.Clone(b), 0), objects[0]} {
		if token, err := ParseToken(b); err == nil || token != nil {
			t.Errorf("%d bytes parse", len(b))
		}
	}
}

// Sizes are formulas of the keyset and do not depend on the object's age or body.
func TestTokenSize(t *testing.T) {
	for _, p := range sizes {
		e := newTestCluster(t, p.N, p.T).later(t, 3)
		for _, size := range []int{0, 1, 5000} {
			object := e.each[0].encrypt(t, e.each[0].all(), false, Message{Plaintext: sequence(size)})[0]
			for n := 2; n <= 3; n++ {
				pair := serveEpochs(t, e.each[n-2], e.each[n-1])
				pair.each = e.each
				token := pair.rotateRound(t, pair.all(), true, nil, object)[0].Token
				if got, want := len(token.Append(nil)), 4+5+16+4+64+2+16*p.Keys()+32; got != want {
					t.Errorf("%v: token of %d bytes, want %d", p, got, want)
				}
				moved := apply(t, token, object)
				if len(moved) != SealedHeaderSize(p)+64+size {
					t.Errorf("%v: %d bytes", p, len(moved))
				}
				object = moved
			}
		}
	}
}
