package keygen

import (
	"crypto/ed25519"
	mrand "math/rand/v2"
	"slices"
	"testing"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig"
)

// replacementGame has two attempts at replacing member 4 of four, one by X and one by Y.
// Members 1 and 2 and both newcomers are honest. Member 3 lies: it makes every statement
// that it can, withholds what it likes, and completes certificates alone. Operators give
// up and nodes crash at any time, and messages arrive in any order or never.
type replacementGame struct {
	t       *testing.T
	r       *mrand.Rand
	control bool // ends an attempt as a reshare ends

	k         *keeper
	proposals [2]*Statement
	newcomers [2]ed25519.PrivateKey
	said      [2][]*Statement
	certs     [2]*protocol.Certificate // not signed
	late      [2]*Statement            // the liar's abandon statement, which it keeps back at first
	parts     [2]map[int]*part         // by index, of honest nodes; 4 is the newcomer of the attempt
}

// part is an honest node's part in an attempt.
type part struct {
	attempt *Attempt
	key     ed25519.PrivateKey
	stored  secret.Bytes
}

func newReplacementGame(t *testing.T, k *keeper, seed uint64, control bool) *replacementGame {
	g := &replacementGame{t: t, r: mrand.New(mrand.NewPCG(seed, 11)), control: control, k: k}
	for a := range g.proposals {
		g.newcomers[a] = newKey(t)
		g.proposals[a] = k.propose(t, 4, g.newcomers[a], uint16(2+a))
		g.parts[a] = map[int]*part{}
		g.lie(a)
	}
	return g
}

// lie makes all statements that the liar can make in an attempt.
func (g *replacementGame) lie(a int) {
	terms, base, err := OpenProposal(g.proposals[a])
	if err != nil {
		g.t.Fatal(err)
	}
	cert, err := base.Replace(terms, ReplacementOf(g.proposals[a]))
	if err != nil {
		g.t.Fatal(err)
	}
	g.certs[a] = cert
	signature := cert.Sign(g.k.keys[3])
	say := func(kind Kind, payload []byte) *Statement {
		s := &Statement{ID: IDOf(terms), Kind: kind, Sender: 3, Terms: g.proposals[a].Terms, Payload: payload}
		return s.sign(g.k.keys[3])
	}
	g.said[a] = []*Statement{say(Approve, nil), say(Certify, signature[:])}
	g.late[a] = say(Abandon, nil)
}

// over reports whether an honest node has finished with an attempt.
func (g *replacementGame) over(p *part) bool {
	return p.attempt.Phase() == Abandoned || g.control && p.attempt.Phase() == Abandoning
}

// move is one step of one honest node in one attempt.
func (g *replacementGame) move() {
	a, i := g.r.IntN(2), []int{1, 2, 4}[g.r.IntN(3)]
	p := g.parts[a][i]
	if p == nil {
		// A node is in one attempt at a time, and begins none under a version that it has left.
		if first := g.parts[0][i]; a == 0 && g.parts[1][i] != nil && i != 4 || a == 1 && first != nil && i != 4 && !g.over(first) {
			return
		}
		g.begin(a, i)
		return
	}
	if g.r.IntN(40) == 0 { // a crash
		again, err := Restore(p.stored, 0, p.key)
		if err != nil {
			g.t.Fatal(err)
		}
		p.attempt = again
	}
	if cert := g.complete(a); cert != nil && g.r.IntN(12) == 0 {
		if g.show(a, i, cert); g.late[a] != nil {
			g.said[a], g.late[a] = append(g.said[a], g.late[a]), nil
		}
	}
	for _, s := range g.said[a] {
		if s.Sender == 3 && s.Kind == Certify && g.r.IntN(8) > 0 || g.r.IntN(3) == 0 {
			continue
		}
		_, _ = p.attempt.Add(s)
	}
	changed, _ := p.attempt.Step()
	patience := 200 // of the operator
	if p.attempt.Certified() {
		patience = 6
	}
	if p.attempt.ShouldAbandon() || g.r.IntN(patience) == 0 {
		changed = p.attempt.Abandon() == nil || changed
	}
	if changed {
		g.say(a, p)
	}
}

// begin accepts a proposal.
func (g *replacementGame) begin(a, i int) {
	key, old := g.newcomers[a], (*Attempt)(nil)
	if i != 4 {
		key, old = g.k.keys[i], g.k.held[i][2]
	}
	attempt, err := StartNext(g.proposals[a], i, key, randomSeed32(), old)
	if err != nil {
		g.t.Fatal(err)
	}
	g.parts[a][i] = &part{attempt: attempt, key: key}
	g.say(a, g.parts[a][i])
}

// say stores the state and then shows the statements to others.
func (g *replacementGame) say(a int, p *part) {
	p.stored = p.attempt.Marshal()
	for _, byNode := range p.attempt.statements {
		if s := byNode[p.attempt.self]; s != nil && s.Kind != Proposal && !slices.ContainsFunc(g.said[a], func(o *Statement) bool { return o.Kind == s.Kind && o.Sender == s.Sender }) {
			g.said[a] = append(g.said[a], s)
		}
	}
}

// complete is the certificate that the liar can put together, or nil.
func (g *replacementGame) complete(a int) *protocol.Certificate {
	cert := *g.certs[a]
	cert.Signatures = make([][sig.Size]byte, cert.N)
	count := 0
	for i := 1; i <= cert.N; i++ {
		for _, s := range g.said[a] {
			if s.Kind == Certify && s.Sender == i {
				cert.Signatures[i-1] = [sig.Size]byte(s.Payload)
				count++
				break
			}
		}
	}
	if count < cert.N {
		return nil
	}
	return &cert
}

// show shows a node the complete certificate and its holders. A node that does not wait
// for the certificate accepts it when t members hold it: the liar and an honest one.
func (g *replacementGame) show(a, i int, cert *protocol.Certificate) {
	p := g.parts[a][i]
	if phase := p.attempt.Phase(); phase != AwaitCertificates {
		if phase != Abandoning || !g.control && !g.heldByOther(a, i) {
			return
		}
		if !p.attempt.newcomer() {
			again, err := NewReplaced(cert, g.k.held[i][2], p.key)
			if err != nil {
				g.t.Fatal(err)
			}
			p.attempt, p.stored = again, again.Marshal()
			return
		}
	}
	if changed, err := p.attempt.Adopt(cert); err != nil {
		g.t.Fatal(err)
	} else if changed {
		p.stored = p.attempt.Marshal()
	}
}

// heldByOther reports whether an honest node other than i holds the certificate.
func (g *replacementGame) heldByOther(a, i int) bool {
	for j, p := range g.parts[a] {
		if j != i && p != nil && (p.attempt.Phase() == Complete || p.attempt.Phase() == AwaitKeys) {
			return true
		}
	}
	return false
}

// check reports whether the game ended well: the honest nodes follow at most one
// replacement, and none has given up for good what another holds.
func (g *replacementGame) check(outcomes map[Phase]int) bool {
	followed, good := 0, true
	for a := range g.parts {
		held, gone := false, false
		for _, p := range g.parts[a] {
			outcomes[p.attempt.Phase()]++
			held = held || p.attempt.Phase() == Complete || p.attempt.Phase() == AwaitKeys
			gone = gone || p.attempt.Phase() == Abandoned
		}
		if held {
			followed++
		}
		good = good && !(held && gone)
	}
	return good && followed <= 1
}

// Whatever one liar and all operators do, in any order and with any crashes: at most one
// replacement is followed, and none that another honest node has given up for good.
// Control: attempts end as those of a reshare do, and some orders break it.
func TestGameReplacementOrders(t *testing.T) {
	testtier.Slow(t)
	k := newKeeper(t, 4, 2)
	runs := testtier.Pick(t, 100, uint64(300))
	for _, control := range []bool{false, true} {
		outcomes, broken := map[Phase]int{}, 0
		for seed := range runs {
			g := newReplacementGame(t, k, seed, control)
			for range 150 {
				g.move()
			}
			if !g.check(outcomes) {
				broken++
			}
		}
		if (broken > 0) != control {
			t.Errorf("control %v: %d of %d games end badly", control, broken, runs)
		}
		if !control && (outcomes[Complete] == 0 || outcomes[AwaitKeys] == 0 || outcomes[Abandoned] == 0 || outcomes[Abandoning] == 0) {
			t.Errorf("the game does not reach all ends: %v", outcomes)
		}
		t.Logf("control %v: %d of %d broken, %v", control, broken, runs, outcomes)
	}
}
