package keygen

import (
	"crypto/ed25519"
	"errors"
	"testing"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// sharedAgain carries statements of a reshare between members until nothing changes.
// visible is called with every statement before others see it.
func sharedAgain(t testing.TB, attempts []*Attempt, visible func(*Statement)) {
	t.Helper()
	for range 12 {
		for _, a := range attempts {
			_, _ = a.Step()
			for _, s := range a.Statements() {
				c := *s
				visible(&c)
				for _, b := range attempts {
					_, _ = b.Add(&c)
				}
			}
		}
	}
}

// reshareTerms are terms for the next generation with a new key per newcomer.
func reshareTerms(t *testing.T, g *group, threshold int, old []int, newcomers int) (*protocol.Terms, []ed25519.PrivateKey) {
	t.Helper()
	base := g.attempts[1].Certificate()
	next := base.Terms
	next.Version, next.Generation, next.Attempt, next.Members = next.Version+1, next.Generation+1, next.Attempt+1, nil
	var keys []ed25519.PrivateKey
	for _, i := range old {
		keys = append(keys, g.keys[i])
	}
	for range newcomers {
		_, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key)
	}
	for _, k := range keys {
		next.Members = append(next.Members, [32]byte(k.Public().(ed25519.PublicKey)))
	}
	next.N, next.T = len(keys), threshold
	return &next, keys
}

func startReshare(t *testing.T, g *group, terms *protocol.Terms, keys []ed25519.PrivateKey) (attempts []*Attempt) {
	t.Helper()
	p := ProposeNext(terms, g.attempts[1].Certificate(), 1, keys[0])
	for i, key := range keys {
		var old *Attempt
		for j, k := range g.keys {
			if k.Equal(key) {
				old = g.attempts[j]
			}
		}
		a, err := StartNext(p, i+1, key, randomSeed32(), old)
		if err != nil {
			t.Fatal(err)
		}
		attempts = append(attempts, a)
	}
	return attempts
}

func randomSeed32() secret.Bytes {
	_, key, _ := ed25519.GenerateKey(nil)
	return secret.New(key.Seed())
}

func TestReshareAttempt(t *testing.T) {
	testtier.Slow(t)
	g := newGroupOf(t, protocol.SuiteTAE3, 3, 2)
	if err := g.run(8); err != nil {
		t.Fatal(err)
	}
	terms, keys := reshareTerms(t, g, 2, []int{3, 1}, 1)
	attempts := startReshare(t, g, terms, keys)
	// States on the way survive.
	said := 0
	sharedAgain(t, attempts, func(*Statement) {
		if said++; said%17 != 0 {
			return
		}
		for i, a := range attempts {
			if b, err := Restore(a.Marshal(), 0, keys[i]); err != nil || b.Phase() > a.Phase() {
				t.Fatalf("member %d, %v: %v", i+1, a.Phase(), err)
			}
		}
	})
	base := g.attempts[1].Certificate()
	for i, a := range attempts {
		if a.Phase() != Complete {
			t.Fatalf("member %d is %v: %v", i+1, a.Phase(), a.Fault())
		}
		if err := a.Certificate().CheckFollows(base); err != nil {
			t.Error(err)
		}
		if base.CheckFollows(a.Certificate()) == nil {
			t.Error("the old certificate follows the new one")
		}
		if b, err := Restore(a.Marshal(), 0, keys[i]); err != nil || b.Phase() != Complete {
			t.Errorf("the complete state does not survive: %v", err)
		}
	}
	left := NewLeft(attempts[0].Certificate(), g.keys[2])
	b, err := Restore(left.Marshal(), 0, g.keys[2])
	if err != nil || b.Phase() != Left || len(b.Keys()) != 0 {
		t.Errorf("who left: %v", err)
	}
	if _, err := Restore(left.Marshal(), 0, keys[0]); err == nil {
		t.Error("a member takes the state of one that left")
	}
}

// What a newer certificate must have; each rule alone refuses.
func TestCheckFollows(t *testing.T) {
	testtier.Slow(t)
	g := newGroupOf(t, protocol.SuiteTAE3, 5, 3)
	if err := g.run(8); err != nil {
		t.Fatal(err)
	}
	base := g.attempts[1].Certificate()
	terms, _ := reshareTerms(t, g, 2, []int{1, 2, 3}, 1)
	good := *base
	good.Terms, good.KeyPoly, good.SigPoly = *terms, base.KeyPoly[:2], base.SigPoly[:2]
	if err := good.CheckFollows(base); err != nil {
		t.Fatal(err)
	}
	if err := good.CheckReshare(&base.Terms); err != nil {
		t.Fatal(err)
	}
	for what, change := range map[string]func(c *protocol.Certificate){
		"another keyset":                func(c *protocol.Certificate) { c.Keyset[0] ^= 1 },
		"another name":                  func(c *protocol.Certificate) { c.Name += "x" },
		"an earlier epoch":              func(c *protocol.Certificate) { c.Epoch--; c.Version = base.Version },
		"other limits":                  func(c *protocol.Certificate) { c.Limits.MaxBatch-- },
		"a lower version":               func(c *protocol.Certificate) { c.Version = base.Version - 1 },
		"a lower generation":            func(c *protocol.Certificate) { c.Generation = base.Generation - 1 },
		"another public key":            func(c *protocol.Certificate) { c.KeyPoly = base.KeyPoly[1:3] },
		"another public signature key":  func(c *protocol.Certificate) { c.SigPoly = base.SigPoly[1:3] },
		"fewer than t old members sign": func(c *protocol.Certificate) { c.Members = c.Members[1:] },
	} {
		c := good
		change(&c)
		if err := c.CheckFollows(base); !errors.Is(err, protocol.ErrReshare) {
			t.Errorf("%s: %v", what, err)
		}
	}
	// A proposal skips nothing, and more than half of the old members stay.
	for what, change := range map[string]func(c *protocol.Terms){
		"a version between":    func(c *protocol.Terms) { c.Version++ },
		"a generation between": func(c *protocol.Terms) { c.Generation++ },
		"an attempt that was":  func(c *protocol.Terms) { c.Attempt = base.Attempt },
		"half stay":            func(c *protocol.Terms) { c.Members = c.Members[1:] },
	} {
		c := *terms
		change(&c)
		if c.CheckReshare(&base.Terms) == nil {
			t.Errorf("%s: the terms pass", what)
		}
	}
}

// A dealer that shows different deals is named, and every honest member gives up the
// reshare. The old keys stay as they are.
func TestReshareAttemptLiar(t *testing.T) {
	g := newGroupOf(t, protocol.SuiteTAE3, 3, 2)
	if err := g.run(8); err != nil {
		t.Fatal(err)
	}
	terms, keys := reshareTerms(t, g, 2, []int{1, 2, 3}, 0)
	attempts := startReshare(t, g, terms, keys)
	const liar = 2
	sharedAgain(t, attempts, func(s *Statement) {
		if s.Kind == Deals && s.Sender == liar {
			s.Payload = append([]byte(nil), s.Payload...)
			s.Payload[len(s.Payload)-1] ^= 1
			s.sign(keys[liar-1])
		}
	})
	for i, a := range attempts {
		if i+1 == liar {
			continue
		}
		if f := a.Fault(); f == nil || f.Node != liar || !a.ShouldAbandon() {
			t.Errorf("member %d blames %v in %v", i+1, f, a.Phase())
		}
		if g.attempts[i+1].Phase() != Complete || g.attempts[i+1].checkKeys3() != nil {
			t.Errorf("the old keys of member %d are not what they were", i+1)
		}
	}
}

// Proposals whose base is not what it must be.
func TestReshareProposals(t *testing.T) {
	g := newGroupOf(t, protocol.SuiteTAE3, 3, 2)
	if err := g.run(8); err != nil {
		t.Fatal(err)
	}
	terms, keys := reshareTerms(t, g, 2, []int{1, 2}, 1)
	base := g.attempts[1].Certificate()
	if _, _, err := OpenProposal(ProposeNext(terms, base, 1, keys[0])); err != nil {
		t.Fatal(err)
	}
	unsigned := *base
	unsigned.Signatures = append(unsigned.Signatures[:0:0], unsigned.Signatures...)
	unsigned.Signatures[2][0] ^= 1
	first := *terms
	first.Generation = 1
	for what, p := range map[string]*Statement{
		"no base":                 Propose(terms, 1, keys[0]),
		"a base without need":     ProposeNext(&first, base, 1, keys[0]),
		"a base not signed":       ProposeNext(terms, &unsigned, 1, keys[0]),
		"of somebody who is none": ProposeNext(terms, base, 1, keys[1]),
	} {
		if _, _, err := OpenProposal(p); err == nil {
			t.Errorf("%s: the proposal opens", what)
		}
	}
	if _, err := StartNext(ProposeNext(terms, base, 1, keys[0]), 1, keys[0], randomSeed32(), nil); err == nil {
		t.Error("a member without its old shares deals")
	}
	if _, err := StartNext(ProposeNext(terms, base, 1, keys[0]), 3, keys[2], randomSeed32(), nil); err != nil {
		t.Error("a newcomer does not begin:", err)
	}
}

// A liar may hold the complete certificate of a reshare that the others give up, and
// others may have erased their old shares because of it. So a member that has certified
// accepts it even when all have abandoned. Control: the attempt ends as a key generation
// does.
func TestGameGivenUpReshare(t *testing.T) {
	testtier.Slow(t)
	for _, control := range []bool{false, true} {
		g := newGroupOf(t, protocol.SuiteTAE3, 3, 2)
		if err := g.run(8); err != nil {
			t.Fatal(err)
		}
		terms, keys := reshareTerms(t, g, 2, []int{1, 2, 3}, 0)
		attempts := startReshare(t, g, terms, keys)
		sharedAgain(t, attempts, func(s *Statement) {
			if s.Kind == Certify && s.Sender == 3 {
				s.Signature[0] ^= 1 // is refused
			}
		})
		liar := attempts[2]
		for i, a := range attempts[:2] {
			if a.Phase() != AwaitCertificates {
				t.Fatalf("member %d is %v", i+1, a.Phase())
			}
			if err := a.Abandon(); err != nil {
				t.Fatal(err)
			}
			if _, err := liar.Add(a.statements[Certify][i+1]); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := liar.Step(); err != nil || liar.Phase() != Complete {
			t.Fatalf("the liar is %v: %v", liar.Phase(), err)
		}
		word := &Statement{ID: IDOf(terms), Kind: Abandon, Sender: 3, Terms: liar.session.Proposal}
		for i, a := range attempts[:2] {
			for _, s := range []*Statement{word.sign(keys[2]), attempts[1-i].statements[Abandon][2-i]} {
				if _, err := a.Add(s); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := a.Step(); err != nil {
				t.Fatal(err)
			}
			if control {
				a.erase()
				a.phase = Abandoned
			}
			b, err := Restore(a.Marshal(), 0, keys[i])
			if err != nil {
				t.Fatal(err)
			}
			changed, err := b.Adopt(liar.Certificate())
			if err != nil || changed == control || changed && (b.Phase() != Complete || b.checkKeys3() != nil) {
				t.Errorf("control %v: member %d is %v, %v", control, i+1, b.Phase(), err)
			}
		}
	}
}

// A member that has not certified knows that the certificate cannot be complete. It keeps
// no shares, and does not accept the certificate.
func TestGivenUpBeforeCertifying(t *testing.T) {
	g := newGroupOf(t, protocol.SuiteTAE3, 3, 2)
	if err := g.run(8); err != nil {
		t.Fatal(err)
	}
	terms, keys := reshareTerms(t, g, 2, []int{1, 2, 3}, 0)
	attempts := startReshare(t, g, terms, keys)
	if err := attempts[0].Abandon(); err != nil {
		t.Fatal(err)
	}
	sharedAgain(t, attempts, func(*Statement) {})
	for i, a := range attempts {
		if i > 0 && !a.ShouldAbandon() {
			t.Errorf("member %d does not give up: %v", i+1, a.Phase())
		}
		if a.Certified() {
			t.Errorf("member %d certifies", i+1)
		}
	}
	b, err := Restore(attempts[0].Marshal(), 0, keys[0])
	if err != nil || !b.GivenUp() || b.Certified() || len(b.Keys()) != 0 {
		t.Errorf("after a restart: %v", err)
	}
}
