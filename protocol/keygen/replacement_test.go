package keygen

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"testing"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// keeper has the state of a keyset: which node holds which index, and all complete
// attempts by epoch.
type keeper struct {
	keys []ed25519.PrivateKey  // index 0 unused
	held []map[uint16]*Attempt // by index
}

// newKeeper makes a keyset with two live epochs.
func newKeeper(t *testing.T, n, th int) *keeper {
	t.Helper()
	g := newGroup(t, n, th)
	if err := g.run(5); err != nil {
		t.Fatal(err)
	}
	return keeperOf(t, g, randomSeed)
}

func randomSeed(int) []byte { return randomSeed32().Expose() }

// keeperOf makes a second epoch of a group's keyset.
func keeperOf(t testing.TB, g *group, seed func(i int) []byte) *keeper {
	t.Helper()
	k := &keeper{keys: g.keys, held: make([]map[uint16]*Attempt, len(g.keys))}
	base := g.attempts[1].Certificate()
	next := base.Terms
	next.Epoch++
	second := &group{terms: &next, keys: g.keys, attempts: []*Attempt{nil}}
	p := ProposeNext(&next, base, 1, g.keys[1])
	for i := 1; i <= next.N; i++ {
		a, err := StartNext(p, i, g.keys[i], secret.New(seed(i)), g.attempts[i])
		if err != nil {
			t.Fatal(err)
		}
		second.attempts = append(second.attempts, a)
	}
	if err := second.run(5); err != nil {
		t.Fatal(err)
	}
	second.checkComplete(t)
	for i := 1; i <= next.N; i++ {
		k.held[i] = map[uint16]*Attempt{1: g.attempts[i], 2: second.attempts[i]}
	}
	return k
}

// live are the certificates that the member at an index holds.
func (k *keeper) live(i int) (certs []*protocol.Certificate) {
	for _, a := range k.held[i] {
		certs = append(certs, a.Certificate())
	}
	return certs
}

// other is an index that is not i.
func other(i int) int {
	if i == 1 {
		return 2
	}
	return 1
}

// propose proposes that a newcomer takes an index.
func (k *keeper) propose(t testing.TB, index int, newcomer ed25519.PrivateKey, attempt uint16) *Statement {
	t.Helper()
	from := other(index)
	terms, r, err := protocol.NewReplacement(k.live(from), index, [32]byte(newcomer.Public().(ed25519.PublicKey)), attempt)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Matches(terms, k.live(from)); err != nil {
		t.Fatal(err)
	}
	p, err := ProposeReplacement(terms, r, k.held[from][r.Epoch()].Certificate(), from, k.keys[from])
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// start accepts a proposal at all members of the new terms, in the order of their indices.
func (k *keeper) start(t testing.TB, p *Statement, index int, newcomer ed25519.PrivateKey) (attempts []*Attempt) {
	t.Helper()
	for i := 1; i < len(k.keys); i++ {
		key, old := k.keys[i], k.held[i][p.Epoch]
		if i == index {
			key, old = newcomer, nil
		}
		a, err := StartNext(p, i, key, randomSeed32(), old)
		if err != nil {
			t.Fatal(err)
		}
		attempts = append(attempts, a)
	}
	return attempts
}

// replace does all of it, and gives the newcomer its keys.
func (k *keeper) replace(t *testing.T, index int, newcomer ed25519.PrivateKey, attempt uint16) []*Attempt {
	t.Helper()
	attempts := k.start(t, k.propose(t, index, newcomer, attempt), index, newcomer)
	sharedAgain(t, attempts, func(*Statement) {})
	k.install(t, attempts, index, newcomer)
	return attempts
}

// install is what follows a complete certificate at every member.
func (k *keeper) install(t *testing.T, attempts []*Attempt, index int, newcomer ed25519.PrivateKey) {
	t.Helper()
	rc := attempts[0].Certificate()
	before := map[uint16]*protocol.Certificate{}
	after := map[uint16]*protocol.Certificate{}
	for _, c := range k.live(other(index)) {
		before[c.Epoch] = c
		cert, err := c.Replace(&rc.Terms, rc.Replacement)
		if err != nil {
			t.Fatal(err)
		}
		cert.Signatures = rc.Signatures
		if after[c.Epoch], err = protocol.ParseCertificate(cert.Append(nil)); err != nil {
			t.Fatal(err)
		}
		if err := after[c.Epoch].Verify(rc.Members); err != nil {
			t.Fatal(err)
		}
		if err := cert.CheckFollows(c); err != nil {
			t.Fatal(err)
		}
	}
	k.keys[index] = newcomer
	for i := 1; i < len(k.keys); i++ {
		for epoch, cert := range after {
			if i == index {
				continue
			}
			a, err := NewReplaced(cert, k.held[i][epoch], k.keys[i])
			if err != nil {
				t.Fatal(err)
			}
			k.held[i][epoch] = a
		}
	}
	k.held[index] = map[uint16]*Attempt{}
	for epoch, cert := range after {
		a, err := k.give(cert, index, newcomer)
		if err != nil {
			t.Fatal(err)
		}
		k.held[index][epoch] = a
	}
}

// give is the newcomer's attempt, with keys that every other member gives.
func (k *keeper) give(cert *protocol.Certificate, index int, newcomer ed25519.PrivateKey) (*Attempt, error) {
	layout := cert.Terms.Layout()
	found := map[int]secret.Bytes{}
	for i := 1; i < len(k.keys); i++ {
		if i == index {
			continue
		}
		given := k.held[i][cert.Epoch].SharedKeys(index)
		for _, key := range layout.HeldBy(i) {
			if layout.Set(key).Has(index) {
				found[key], given = given[0], given[1:]
			}
		}
	}
	var keys []secret.Bytes
	for _, key := range layout.HeldBy(index) {
		keys = append(keys, found[key])
	}
	return NewRepaired(cert, keys, newcomer)
}

func newKey(t testing.TB) ed25519.PrivateKey {
	t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// Members are replaced one after the other, over two live epochs, and every state on the way
// survives a restart.
func TestReplacement(t *testing.T) {
	testtier.Slow(t)
	for _, p := range [][2]int{{3, 2}, {4, 2}, {5, 3}} {
		k := newKeeper(t, p[0], p[1])
		for round := 1; round <= 3; round++ {
			index, newcomer := 1+round%p[0], newKey(t)
			keys := append([]ed25519.PrivateKey(nil), k.keys...)
			keys[index] = newcomer
			attempts := k.start(t, k.propose(t, index, newcomer, uint16(1+round)), index, newcomer)
			said := 0
			sharedAgain(t, attempts, func(*Statement) {
				if said++; said%13 != 0 {
					return
				}
				for i, a := range attempts {
					if b, err := Restore(a.Marshal(), 0, keys[i+1]); err != nil || b.Phase() != a.Phase() || !sameStatements(b, a) {
						t.Fatalf("member %d, %v: %v", i+1, a.Phase(), err)
					}
				}
			})
			for i, a := range attempts {
				if want := map[bool]Phase{true: AwaitKeys, false: Complete}[i+1 == index]; a.Phase() != want {
					t.Fatalf("member %d is %v: %v", i+1, a.Phase(), a.Fault())
				}
				if err := a.Abandon(); err == nil {
					t.Error("a complete replacement is abandoned")
				}
			}
			k.install(t, attempts, index, newcomer)
		}
		for epoch := uint16(1); epoch <= 2; epoch++ {
			if c := k.held[1][epoch].Certificate(); c.Version != 4 || c.Epoch != epoch {
				t.Errorf("epoch %d is of version %d", c.Epoch, c.Version)
			}
		}
	}
}

// sameStatements reports whether all own statements of a are in b.
func sameStatements(b, a *Attempt) bool {
	for kind := range a.statements {
		s := a.statements[kind][a.self]
		if s != nil && Kind(kind) != Proposal && a.phase < Complete && (b.statements[kind][b.self] == nil || b.statements[kind][b.self].Digest() != s.Digest()) {
			return false
		}
	}
	return true
}

// What cannot be a replacement opens no proposal.
func TestReplacementProposals(t *testing.T) {
	k := newKeeper(t, 3, 2)
	newcomer := newKey(t)
	good := k.propose(t, 3, newcomer, 2)
	terms, base, err := OpenProposal(good)
	if err != nil {
		t.Fatal(err)
	}
	r := ReplacementOf(good)
	for what, change := range map[string]func(t *protocol.Terms, r *protocol.Replacement){
		"another index":             func(_ *protocol.Terms, r *protocol.Replacement) { r.Index = 1 },
		"another old member":        func(_ *protocol.Terms, r *protocol.Replacement) { r.Old[0] ^= 1 },
		"another base":              func(_ *protocol.Terms, r *protocol.Replacement) { r.Base[0] ^= 1 },
		"another certificate":       func(_ *protocol.Terms, r *protocol.Replacement) { r.Live[1].Digest[0] ^= 1 },
		"without the active epoch":  func(_ *protocol.Terms, r *protocol.Replacement) { r.Live = r.Live[:1] },
		"two versions on":           func(t *protocol.Terms, _ *protocol.Replacement) { t.Version++ },
		"an attempt that was":       func(t *protocol.Terms, _ *protocol.Replacement) { t.Attempt = 1 },
		"a member that is another":  func(t *protocol.Terms, _ *protocol.Replacement) { t.Members[2] = t.Members[0] },
		"two members":               func(t *protocol.Terms, _ *protocol.Replacement) { t.Members[1] = [32]byte(newKeyOf(99)) },
		"another threshold":         func(t *protocol.Terms, _ *protocol.Replacement) { t.T = 3 },
		"a former member that is":   func(t *protocol.Terms, r *protocol.Replacement) { r.Former = [][32]byte{t.Members[0]} },
		"the old member as another": func(t *protocol.Terms, r *protocol.Replacement) { t.Members[0], r.Old = r.Old, t.Members[0] },
	} {
		weak, of := *terms, *r
		weak.Members = append([][32]byte(nil), terms.Members...)
		of.Live = append([]protocol.LiveEpoch(nil), r.Live...)
		change(&weak, &of)
		payload := base.Append(of.Append(weak.Append(nil)))
		s := &Statement{ID: IDOf(&weak), Kind: Proposal, Sender: 1, Terms: good.Terms, Payload: payload}
		if cert, err := base.Replace(&weak, &of); err == nil {
			s.Terms = cert.Digest() // what its proposer would sign
		}
		if _, _, err := OpenProposal(s.sign(k.keys[1])); err == nil {
			t.Errorf("%s: the proposal opens", what)
		}
	}
	// Only the members can find out that a proposal lists an epoch too many or too few.
	if err := r.Matches(terms, k.live(1)[:1]); !errors.Is(err, protocol.ErrReplacement) {
		t.Errorf("other epochs are alive here: %v", err)
	}
	if _, _, err := protocol.NewReplacement(newKeeper(t, 2, 2).live(1), 2, [32]byte(newcomer.Public().(ed25519.PublicKey)), 2); !errors.Is(err, protocol.ErrReplacement) {
		t.Errorf("t = n: %v", err)
	}
	if _, err := StartNext(good, 1, k.keys[1], randomSeed32(), nil); err == nil {
		t.Error("a member without its keys takes part")
	}
}

func newKeyOf(seed byte) []byte {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, 32)).Public().(ed25519.PublicKey)
}

// A member that is replaced while an epoch is live has keys of that epoch. If it came
// back at another index, it would get the keys of that index too, with (3,2) all keys.
// Control: the members forget who was replaced before.
func TestGameReplacedComesBack(t *testing.T) {
	k := newKeeper(t, 3, 2)
	d := newKey(t)
	k.replace(t, 3, d, 2)
	had := k.held[3][2]
	k.replace(t, 3, newKey(t), 3)
	k.replace(t, 1, newKey(t), 4)
	public := [32]byte(d.Public().(ed25519.PublicKey))
	if _, _, err := protocol.NewReplacement(k.live(1), 2, public, 5); !errors.Is(err, protocol.ErrReplacement) {
		t.Fatalf("who was replaced comes back at another index: %v", err)
	}
	// A liar's proposal that leaves out a former member can be opened, but does not match
	// what the others know.
	_, r, err := protocol.NewReplacement(k.live(1), 2, [32]byte(newKeyOf(7)), 5)
	if err != nil {
		t.Fatal(err)
	}
	terms := k.held[1][2].Certificate().Terms
	terms.Version, terms.Attempt, terms.Members = terms.Version+1, 5, append([][32]byte(nil), terms.Members...)
	terms.Members[1] = public
	weak := *r
	weak.Former = nil
	for _, key := range r.Former {
		if key != public {
			weak.Former = append(weak.Former, key)
		}
	}
	base := k.held[1][2].Certificate()
	p, err := ProposeReplacement(&terms, &weak, base, 1, k.keys[1])
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := OpenProposal(p); err != nil {
		t.Fatal(err)
	}
	if err := weak.Matches(&terms, k.live(3)); !errors.Is(err, protocol.ErrReplacement) {
		t.Fatalf("a member takes it: %v", err)
	}
	// The control: the members take it all the same.
	attempts := k.start(t, p, 2, d)
	sharedAgain(t, attempts, func(*Statement) {})
	k.install(t, attempts, 2, d)
	layout := terms.Layout()
	all := map[int]bool{}
	for index, a := range map[int]*Attempt{3: had, 2: k.held[2][2]} {
		for i, key := range layout.HeldBy(index) {
			if layout.Set(key).Has(2) && !a.Keys()[i].Equal(k.keyOf(t, key)) {
				t.Fatal("another key than the cluster's")
			}
			all[key] = true
		}
	}
	if len(all) != layout.Keys() {
		t.Errorf("the control: it holds %d of %d keys", len(all), layout.Keys())
	}
}

// keyOf is a key of epoch 2, from a member that holds it.
func (k *keeper) keyOf(t *testing.T, key int) secret.Bytes {
	t.Helper()
	for i := 1; i < len(k.keys); i++ {
		for j, held := range k.held[i][2].Terms().Layout().HeldBy(i) {
			if held == key {
				return k.held[i][2].Keys()[j]
			}
		}
	}
	t.Fatal("nobody holds the key")
	return secret.Bytes{}
}

// A newcomer that all members have given up gets no keys if another one takes the place,
// even if somebody completes its certificate. Control: the attempt ends as a reshare
// does, where a member that has given up still accepts the certificate. Then two nodes
// hold the keys of one index.
func TestGameGivenUpNewcomer(t *testing.T) {
	for _, control := range []bool{false, true} {
		k := newKeeper(t, 4, 2)
		x, y := newKey(t), newKey(t)
		attempts := k.start(t, k.propose(t, 4, x, 2), 4, x)
		sharedAgain(t, attempts, func(s *Statement) {
			if s.Kind == Certify && s.Sender == 3 {
				s.Signature[0] ^= 1 // the liar's, which is refused
			}
		})
		honest, liar := attempts[:2], attempts[2]
		var words []*Statement
		for _, a := range append(honest, attempts[3]) {
			if a.Phase() != AwaitCertificates {
				t.Fatalf("%v: %v", a.Phase(), a.Fault())
			}
			if _, err := liar.Add(a.statements[Certify][a.self]); err != nil {
				t.Fatal(err)
			}
			if err := a.Abandon(); err != nil {
				t.Fatal(err)
			}
			words = append(words, a.statements[Abandon][a.self])
		}
		if _, err := liar.Step(); err != nil || liar.Phase() != Complete {
			t.Fatalf("the liar is %v: %v", liar.Phase(), err)
		}
		first := honest[0]
		cert := first.base
		if changed, err := first.Adopt(liar.Certificate()); changed || err != nil {
			t.Fatal("who abandoned takes the certificate")
		}
		if _, err := first.Step(); err != nil || first.Phase() != Abandoning {
			t.Fatalf("it is over without the liar's word: %v, %v", first.Phase(), err)
		}
		words = append(words, (&Statement{ID: first.statements[Abandon][1].ID, Kind: Abandon, Sender: 3, Terms: first.digest}).sign(k.keys[3]))
		for _, s := range words {
			if _, err := first.Add(s); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := first.Step(); err != nil || first.Phase() != Abandoned {
			t.Fatalf("%v: %v", first.Phase(), err)
		}
		taken := false
		if control {
			again, err := cert.Replace(first.terms, first.replacement)
			if err != nil {
				t.Fatal(err)
			}
			first.cert, first.phase = again, AwaitCertificates
			taken, err = first.Adopt(liar.Certificate())
			if err != nil {
				t.Fatal(err)
			}
		}
		k.replace(t, 4, y, 3)
		// Who was shown the one that was given up comes back, also when a new epoch is made.
		dead, now := liar.Certificate(), *k.held[1][2].Certificate()
		later := now
		later.Epoch, later.Attempt, later.Origin, later.Replacement = 3, 1, nil, nil
		if err := errors.Join(now.CheckFollows(dead), later.CheckFollows(dead)); err != nil || dead.CheckFollows(&now) == nil {
			t.Errorf("from the one that was given up: %v", err)
		}
		if got := taken && k.held[4][2] != nil && first.Certificate().Members[3] != k.held[4][2].Certificate().Members[3]; got != control {
			t.Errorf("control %v: two nodes get the keys of one index: %v", control, got)
		}
	}
}

// Nobody signs before all have approved. So an operator can refuse without consequences,
// and members can give up alone even if one of them is down.
func TestReplacementNotApproved(t *testing.T) {
	k := newKeeper(t, 4, 2)
	x := newKey(t)
	attempts := k.start(t, k.propose(t, 4, x, 2), 4, x)
	asked := attempts[:3] // the newcomer is down
	sharedAgain(t, asked, func(*Statement) {})
	for i, a := range asked {
		if a.Certified() || fmt.Sprint(a.Missing()) != "[4]" {
			t.Fatalf("member %d: certified %v, missing %v", i+1, a.Certified(), a.Missing())
		}
	}
	if err := asked[0].Abandon(); err != nil || asked[0].Phase() != Abandoned {
		t.Fatalf("%v, %v", asked[0].Phase(), err)
	}
	for _, a := range asked[1:] {
		if _, err := a.Add(asked[0].statements[Abandon][1]); err != nil {
			t.Fatal(err)
		}
		if !a.ShouldAbandon() {
			t.Error("a member waits for what is over")
		}
	}
	k.replace(t, 4, newKey(t), 3)
}

// The newcomer signs first. If it is lost before that, the members can give up alone. If
// it is lost afterwards, they have its signature and can complete the certificate, also
// after restarts.
func TestReplacementNewcomerLost(t *testing.T) {
	for _, signed := range []bool{false, true} {
		k := newKeeper(t, 4, 2)
		x := newKey(t)
		attempts := k.start(t, k.propose(t, 4, x, 2), 4, x)
		stay, newcomer := attempts[:3], attempts[3]
		for _, a := range stay {
			for _, b := range attempts {
				if _, err := b.Add(a.statements[Approve][a.self]); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := a.Add(newcomer.statements[Approve][4]); err != nil {
				t.Fatal(err)
			}
		}
		if signed {
			if _, err := newcomer.Step(); err != nil || newcomer.Phase() != AwaitCertificates {
				t.Fatal(newcomer.Phase(), err)
			}
			if _, err := stay[0].Add(newcomer.statements[Certify][4]); err != nil {
				t.Fatal(err)
			}
			if _, err := stay[0].Step(); err != nil {
				t.Fatal(err)
			}
			again, err := Restore(stay[0].Marshal(), 0, k.keys[1])
			if err != nil {
				t.Fatal(err)
			}
			stay[0] = again
		}
		sharedAgain(t, stay, func(*Statement) {})
		for i, a := range stay {
			if signed && a.Phase() != Complete || !signed && (a.Certified() || fmt.Sprint(a.Missing()) != "[4]") {
				t.Errorf("signed %v: member %d is %v, missing %v: %v", signed, i+1, a.Phase(), a.Missing(), a.Fault())
			}
			if err := a.Abandon(); (err == nil) == signed || !signed && a.Phase() != Abandoned {
				t.Errorf("signed %v: member %d is %v: %v", signed, i+1, a.Phase(), err)
			}
		}
	}
}

// A member that learns of all approvals and of an abandon statement at the same time
// signs nothing. Neither does one that got a wrong signature from the newcomer, until it
// has the right one.
func TestReplacementNothingSignedInVain(t *testing.T) {
	k := newKeeper(t, 4, 2)
	x := newKey(t)
	attempts := k.start(t, k.propose(t, 4, x, 2), 4, x)
	sharedAgain(t, attempts[:1], func(*Statement) {})
	if err := attempts[0].Abandon(); err != nil {
		t.Fatal(err)
	}
	late := attempts[1]
	for _, a := range attempts {
		for _, kind := range []Kind{Approve, Certify, Abandon} {
			if s := a.statements[kind][a.self]; s != nil {
				if _, err := late.Add(s); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	certify := func(a *Attempt) *Statement { // the newcomer's
		cert, err := a.base.Replace(a.terms, a.replacement)
		if err != nil {
			t.Fatal(err)
		}
		signature := cert.Sign(x)
		s := &Statement{ID: IDOf(a.terms), Kind: Certify, Sender: 4, Terms: a.digest, Payload: signature[:]}
		return s.sign(x)
	}
	if _, err := late.Add(certify(late)); err != nil {
		t.Fatal(err)
	}
	if _, err := late.Step(); err != nil || late.Certified() || !late.ShouldAbandon() {
		t.Errorf("certified %v: %v", late.Certified(), err)
	}
	attempts = k.start(t, k.propose(t, 4, x, 3), 4, x)
	sharedAgain(t, attempts, func(s *Statement) {
		if s.Kind == Certify && s.Sender == 4 {
			s.Payload = bytes.Clone(s.Payload)
			s.Payload[0] ^= 1
			s.sign(x)
		}
	})
	for i, a := range attempts[:3] {
		if f := a.Fault(); f != nil || a.Certified() || a.ShouldAbandon() {
			t.Errorf("member %d: certified %v, %v", i+1, a.Certified(), f)
		}
		// Another member has the good one, and passes it on.
		if _, err := a.Add(certify(a)); err != nil {
			t.Fatal(err)
		}
		if _, err := a.Step(); err != nil || !a.Certified() {
			t.Errorf("member %d does not certify: %v", i+1, err)
		}
	}
}

// The certificate of a replacement is valid only with all signatures, for the epochs that
// it lists and their keys. Any change is refused.
func TestReplacedCertificate(t *testing.T) {
	k := newKeeper(t, 3, 2)
	k.replace(t, 3, newKey(t), 2)
	members := k.held[1][1].Certificate().Members
	good := k.held[1][1].Certificate().Append(nil)
	taken := 0
	for i := range good {
		b := bytes.Clone(good)
		b[i] ^= 1
		c, err := protocol.ParseCertificate(b)
		if err == nil {
			err = c.Verify(members)
		}
		if err == nil {
			taken++
			t.Errorf("byte %d of %d may be anything", i, len(good))
		}
	}
	if c, err := protocol.ParseCertificate(good); err != nil || c.Verify(members) != nil || taken > 0 {
		t.Error(err)
	}
	other := *k.held[1][2].Certificate()
	moved := *k.held[1][1].Certificate()
	moved.Checks = other.Checks // of the other epoch, with the same signatures
	if _, err := protocol.ParseCertificate(moved.Append(nil)); err == nil {
		t.Error("the keys of another epoch pass")
	}
}

// If members signed a new epoch of one version while they sign a replacement, both could
// be completed. Nodes that follow the replacement would lose the epoch and all objects in
// it. An Attempt does not know about other attempts, so this test is the control for the
// rule that nodes keep (TestReplaceOrRotate in internal/testing/scenarios/membership).
func TestGameTwoVersions(t *testing.T) {
	k := newKeeper(t, 3, 2)
	x := newKey(t)
	replacement := k.start(t, k.propose(t, 3, x, 2), 3, x)
	base := k.held[1][2].Certificate()
	next := base.Terms
	next.Epoch++
	third := &group{terms: &next, keys: k.keys, attempts: []*Attempt{nil}}
	p := ProposeNext(&next, base, 1, k.keys[1])
	for i := 1; i <= 3; i++ {
		a, err := StartNext(p, i, k.keys[i], randomSeed32(), k.held[i][2])
		if err != nil {
			t.Fatal(err)
		}
		third.attempts = append(third.attempts, a)
	}
	sharedAgain(t, replacement, func(*Statement) {})
	if err := third.run(5); err != nil {
		t.Fatal(err)
	}
	third.checkComplete(t)
	lost, rc := third.attempts[1].Certificate(), replacement[0].Certificate()
	if err := rc.CheckFollows(lost); err != nil {
		t.Errorf("the replacement does not follow the epoch: %v", err)
	}
	if _, err := lost.Replace(&rc.Terms, rc.Replacement); !errors.Is(err, protocol.ErrReplacement) {
		t.Errorf("the epoch lives on: %v", err)
	}
}
