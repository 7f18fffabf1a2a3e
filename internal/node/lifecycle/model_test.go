package lifecycle

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// This file explores the states of protocol/keygen/model/ceremony.pml, with the functions of
// this package in place of the model's guards. n1, n2 and n4 are honest. n3 is a Byzantine
// member of every attempt: it chooses the proposals, holds a certificate as soon as the honest
// members have signed, and shows it to anyone at any time, or never.
//
//	attempt 0      epoch 1, complete    n1, n2
//	attempts 1, 2  epoch 2              n1, n2
//	attempt 3      refresh              n1, n2
//	attempt 4      reshare              n1, n4
//
// Unlike in the model, a crash can interrupt a destruction, and at full size joining and
// certifying are separate steps. Sets of epochs are masks: 1, 2, or 3 for both.

const attemptCount = 5

var honest = [...]int{1, 2, 4}

// firstNumber is the attempt number of epoch 1. A reshare of epoch 2 can collide with it.
const firstNumber = 3

// A plan is a proposal and the certificates that it makes.
type plan struct {
	Proposal
	base  int                     // the attempt that made Proposal.Base
	certs []*protocol.Certificate // ascending by epoch
}

func (p plan) active() *protocol.Certificate { return p.certs[len(p.certs)-1] }

func (p plan) epochs() (mask uint8) {
	for _, c := range p.certs {
		mask |= uint8(c.Epoch)
	}
	return mask
}

type plans [attemptCount]plan

// reshares returns every choice of the Byzantine member for attempt a.
func (ps plans) reshares(a, second int) (all []plans) {
	add := func(base int, number uint16, bases ...*protocol.Certificate) {
		p, certs := reshare(number, second, bases...)
		ps[a] = plan{p, base, certs}
		all = append(all, ps)
	}
	for base, b := range ps[:a] {
		number := firstNumber + uint16(a) - 2
		add(base, number, b.active())
		switch {
		case base == 1 || base == 2:
			add(base, number, ps[0].active(), b.active())
			add(base, firstNumber, ps[0].active(), b.active())
		case b.Joint != nil:
			add(base, number, b.certs...)
		}
	}
	return all
}

func allPlans() (all []plans) {
	first := generated(1, firstNumber)
	ps := plans{{Proposal: Proposal{Terms: &first.Terms}, certs: []*protocol.Certificate{first}}}
	for a := 1; a <= 2; a++ {
		next := generated(2, uint16(a))
		ps[a] = plan{Proposal{Terms: &next.Terms, Base: first}, 0, []*protocol.Certificate{next}}
	}
	for _, refreshed := range ps.reshares(3, 2) {
		all = append(all, refreshed.reshares(4, 4)...)
	}
	return all
}

// A file is what a node stores of one certificate of an attempt. Phase 0 means no file.
type file struct {
	phase  keygen.Phase
	shares uint8 // mask of epochs
}

// A node is the state of an honest node.
type node struct {
	name  int
	files [attemptCount][2]file // by attempt and index in plan.certs

	joined, certified  uint8 // masks of attempts; the others keep these statements
	ordered, destroyed bool  // the destruction of epoch 1 has begun, and has ended
}

func (ps *plans) view(n *node) View {
	var attempts []*Attempt
	for a, p := range ps {
		for i, cert := range p.certs {
			f := n.files[a][i]
			if f.phase == 0 {
				continue
			}
			s := stored(cert, f.phase)
			switch f.phase {
			case keygen.AwaitCommits, keygen.Abandoned:
				s.Cert, s.Certified = nil, false
			case keygen.AwaitCertificates, keygen.Abandoning:
				s.Holds = true
			case keygen.Destroyed:
				s.DestroyedBy = []int{cert.Position(keyOf(n.name))}
			}
			if s.Aborted = f.phase == keygen.Abandoning || f.phase == keygen.Abandoned; s.Aborted || f.phase < keygen.Complete {
				s.Base, s.Joint = p.Base, cert.JointEpochs()
			}
			attempts = append(attempts, s)
		}
	}
	return viewOf(n.name, attempts...)
}

// file returns the node's file with this name, or nil.
func (ps *plans) file(n *node, id keygen.ID) *file {
	for a, p := range ps {
		for i, cert := range p.certs {
			if n.files[a][i].phase != 0 && keygen.IDOf(&cert.Terms) == id {
				return &n.files[a][i]
			}
		}
	}
	return nil
}

// write stores a file, in the place of any other with the same name.
func (ps *plans) write(n node, a, i int, f file) node {
	if old := ps.file(&n, keygen.IDOf(&ps[a].certs[i].Terms)); old != nil {
		*old = file{}
	}
	n.files[a][i] = f
	return n
}

// erase is what Manager.erase does.
func (ps *plans) erase(n node, action Action) node {
	switch f := ps.file(&n, action.ID); action.Op {
	case OpAbort:
		*f = file{phase: keygen.Abandoned}
	case OpRemove:
		*f = file{}
	case OpDrop:
		f.shares &^= uint8(action.Epoch)
	case OpDestroy:
		*f = file{phase: keygen.Destroyed}
	}
	return n
}

// A step is possible once all honest members have joined, or certified, the attempts of a mask.
type step struct {
	what              string
	joined, certified uint8
	to                node
}

// steps returns everything that a node may do next.
func (ps *plans) steps(n node) (steps []step) {
	v := ps.view(&n)
	for a := 1; a < attemptCount; a++ {
		p, bit := ps[a], uint8(1)<<a
		last := len(p.certs) - 1
		add := func(what string, joined, certified uint8, to node) {
			steps = append(steps, step{fmt.Sprint(what, " attempt ", a), joined, certified, to})
		}
		certify := func(n node) node {
			n.certified |= bit
			return ps.write(n, a, last, file{keygen.AwaitCertificates, p.epochs()})
		}
		f := n.files[a][last]
		switch {
		case !v.isMember(p.Terms):
			for i, cert := range p.certs {
				if MayFollow(v, cert) && cert.CheckFollows(v.Known()) == nil {
					add("leaves by", 0, bit, ps.write(n, a, i, file{phase: keygen.Left}))
				}
			}
		case v.Find(keygen.IDOf(p.Terms)) == nil:
			if MayJoin(v, p.Proposal) == nil {
				to := ps.write(n, a, last, file{phase: keygen.AwaitCommits})
				to.joined |= bit
				if !testtier.FullSize() {
					to = certify(to)
				}
				add("joins", 0, 1<<p.base, to)
			}
		case f.phase == keygen.AwaitCommits:
			add("certifies", bit, 0, certify(n))
			add("aborts", 0, 0, ps.write(n, a, last, file{phase: keygen.Abandoned}))
		case f.phase == keygen.AwaitCertificates, f.phase == keygen.Abandoning:
			add("aborts", 0, 0, ps.write(n, a, last, file{keygen.Abandoning, f.shares}))
			to := n
			if p.Joint != nil {
				retired := file{keygen.Complete, f.shares & 1}
				if retired.shares == 0 {
					retired.phase = keygen.Destroyed
				}
				to = ps.write(n, a, 0, retired)
				add("crashes after writing the retired epoch of", 0, bit, to)
			}
			add("completes", 0, bit, ps.write(to, a, last, file{keygen.Complete, f.shares & uint8(p.Terms.Epoch)}))
		}
	}
	obsolete := Settle(v)
	for _, action := range obsolete {
		steps = append(steps, step{what: fmt.Sprint("applies ", action), to: ps.erase(n, action)})
	}
	if len(obsolete) > 0 {
		return steps // a node settles before it takes a command, also after a crash
	}
	for _, action := range destroyFirstEpoch(v) {
		n = ps.erase(n, action)
		n.ordered, n.destroyed = true, n.destroyed || action.EndsEpoch()
		steps = append(steps, step{what: fmt.Sprint("destroys epoch 1 up to ", action), to: n})
	}
	return steps
}

// destroyFirstEpoch returns the actions of `keyset destroy --epoch 1`, or none if it is refused.
func destroyFirstEpoch(v View) (actions []Action) {
	if v.Active() == nil {
		actions, _ = DestroyLeft(v, 1)
	} else if a, err := Target(v, 1); err == nil && a.Phase == keygen.Complete {
		actions, _ = Destroy(v, a, Ordered)
	}
	return actions
}

// A local is a state of one node, with what this package decides in it.
type local struct {
	node
	number   uint64 // among all locals
	steps    []step
	next     []*local            // by step; nil until it is taken
	held     [attemptCount]uint8 // the epochs whose shares it has, by attempt
	unserved uint8               // epochs of the certificate that it follows
}

func (ps *plans) local(n node) *local {
	l := &local{node: n, steps: ps.steps(n)}
	l.next = make([]*local, len(l.steps))
	v := ps.view(&n)
	for a, p := range ps {
		l.held[a] = n.files[a][0].shares | n.files[a][1].shares
		due := p.epochs()
		if a < 3 { // the first generation
			l.held[a], due = l.held[a]|l.held[0], due|1
		}
		if v.Active() != nil && v.Newest.Cert == p.active() {
			l.unserved = due
		}
	}
	for _, e := range Epochs(v) {
		if e.Live() {
			l.unserved &^= uint8(e.Epoch)
		}
	}
	return l
}

// A world is a state of all honest nodes.
type world [len(honest)]*local

func (w world) key() uint64 { return w[0].number<<40 | w[1].number<<20 | w[2].number }

// progress returns the attempts that all their honest members have joined, and certified.
func (w world) progress() (joined, certified uint8) {
	return w[0].joined & (w[1].joined | w[2].joined), w[0].certified & (w[1].certified | w[2].certified)
}

// violation returns the name of an invariant that does not hold, or "".
func (ps *plans) violation(w world) string {
	_, complete := w.progress()
	if complete&0b110 == 0b110 {
		return "one_key_per_epoch"
	}
	newest, live, kept := 0, uint8(0), uint8(3)
	for a, p := range ps {
		if complete>>a&1 == 1 {
			if live |= p.epochs(); p.active().Newer(ps[newest].active()) {
				newest = a
			}
		}
	}
	if w[0].ordered || w[1].ordered || w[2].ordered {
		kept = 2
	}
	for _, n := range w {
		member := ps[newest].Terms.Position(keyOf(n.name)) > 0
		if (member && live&kept&^n.held[newest] != 0) || n.unserved&kept != 0 {
			return "no_epoch_lost"
		}
		// Stricter than the model, which looks only at the generation that the node follows.
		if n.destroyed && slices.ContainsFunc(n.held[:], func(epochs uint8) bool { return epochs&1 == 1 }) {
			return "destroyed_stays_gone"
		}
	}
	return ""
}

// explore visits every reachable state, breadth first, and adds to the counts.
func (ps *plans) explore(t *testing.T, count *coverage) {
	locals := map[node]*local{}
	intern := func(n node) *local {
		if locals[n] == nil {
			locals[n] = ps.local(n)
			locals[n].number = uint64(len(locals))
		}
		return locals[n]
	}
	var start world
	for i, name := range honest {
		n := node{name: name}
		if name != 4 {
			n.files[0][0], n.certified = file{keygen.Complete, 1}, 1
		}
		start[i] = intern(n)
	}
	type visit struct {
		world
		from, node, step int
	}
	queue, seen := []visit{{world: start}}, map[uint64]bool{start.key(): true}
	for at := 0; at < len(queue); at++ {
		w := queue[at].world
		if name := ps.violation(w); name != "" {
			var trace []string
			for v := queue[at]; v.world != start; v = queue[v.from] {
				trace = append(trace, fmt.Sprintf("n%d %s", honest[v.node], queue[v.from].world[v.node].steps[v.step].what))
			}
			for a := attemptCount - 1; a >= 3; a-- {
				trace = append(trace, fmt.Sprintf("attempt %d reshares epochs %02b of attempt %d under number %d", a, ps[a].epochs(), ps[a].base, ps[a].Terms.Attempt))
			}
			slices.Reverse(trace)
			t.Fatalf("violated %s:\n%s", name, strings.Join(trace, "\n"))
		}
		joined, certified := w.progress()
		count.completed |= certified
		count.destroyedAfterReshare = count.destroyedAfterReshare || w[2].destroyed
		for i, n := range w {
			for k, s := range n.steps {
				if s.joined&^joined != 0 || s.certified&^certified != 0 {
					continue
				}
				if n.next[k] == nil {
					n.next[k] = intern(s.to)
				}
				to := w
				if to[i] = n.next[k]; !seen[to.key()] {
					seen[to.key()] = true
					queue = append(queue, visit{to, at, i, k})
				}
			}
		}
	}
	count.states, count.views = count.states+len(queue), count.views+len(locals)
}

type coverage struct {
	states, views         int
	completed             uint8 // mask of attempts
	destroyedAfterReshare bool
}

func TestModelInvariants(t *testing.T) {
	if testing.Short() {
		t.Skip("starts no goroutine, and is slow under the race detector")
	}
	var count coverage
	all := allPlans()
	for _, ps := range all {
		ps.explore(t, &count)
	}
	t.Logf("%d pairs of proposals, %d views, %d states", len(all), count.views, count.states)
	// Functions that refuse everything would satisfy the invariants too.
	if count.completed != 1<<attemptCount-1 || !count.destroyedAfterReshare {
		t.Errorf("got %+v, want every attempt to complete, and the new member to destroy epoch 1", count)
	}
}
