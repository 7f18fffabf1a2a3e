package keysets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

const (
	// swapLease is how long other nodes are told of a swap after its command last called.
	swapLease = 3 * peer.ProbeTimeout
	// swapWindow bounds the concurrent ceremonies, since each step of one polls all.
	swapWindow = 8
)

// A Swapper puts one node in the place of another in every keyset, by the ordinary
// ceremonies. It acts only while its operator's command calls Advance, and stores nothing:
// the keysets show what remains. Safe for concurrent use.
type Swapper struct {
	m *Manager
	// record writes an act to the audit log before it is carried out.
	record func(op, keyset string, epoch int, detail string) error

	// m.mu guards the rest.
	order    admin.SwapOrder
	lastCall time.Time
	proposed map[string]bool // since Begin, so that an aborted attempt is not repeated unasked
}

// NewSwapper returns the Swapper of a node.
func NewSwapper(m *Manager, record func(op, keyset string, epoch int, detail string) error) *Swapper {
	return &Swapper{m: m, record: record}
}

func swapped(members [][32]byte, s admin.Swap) [][32]byte {
	members = slices.Clone(members)
	members[slices.Index(members, s.Old)] = s.New
	return members
}

// isSwap reports whether terms change that one key of base, and neither t nor another member.
func isSwap(t *protocol.Terms, base *protocol.Certificate, s admin.Swap) bool {
	return base != nil && base.Position(s.Old) > 0 && t.Epoch == base.Epoch && t.T == base.T && slices.Equal(t.Members, swapped(base.Members, s))
}

// survey returns the swap's running attempts, and the keysets that have yet to begin one.
func (tb *table) survey(s admin.Swap) (running []keygen.ID, due []*protocol.Certificate) {
	for id, c := range tb.attempts {
		switch a := c.attempt; {
		case a.Phase() < keygen.Complete && isSwap(a.Terms(), a.Base(), s):
			running = append(running, id)
		case a.Phase() == keygen.Complete && a.Terms().Position(s.Old) > 0 && c == tb.newest(id.Keyset):
			due = append(due, a.Certificate())
		}
	}
	slices.SortFunc(due, func(a, b *protocol.Certificate) int { return cmp.Compare(a.Name, b.Name) })
	return running, slices.DeleteFunc(due, func(cert *protocol.Certificate) bool {
		return slices.ContainsFunc(running, func(id keygen.ID) bool { return id.Keyset == cert.Keyset })
	})
}

// Begin takes an order if every keyset here allows it. The new node need not be listed yet.
func (s *Swapper) Begin(order admin.SwapOrder) error {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	obstacles := byReason{}
	_, due := s.m.table.survey(order.Swap)
	for _, base := range due {
		_, err := s.prepare(base, order)
		obstacles.add(base.Name, err)
	}
	for id := range s.m.table.damaged {
		if s.m.table.view(id.Keyset).Lost() {
			obstacles.add(s.m.table.nameOf(id), errors.New("a key file is damaged; run `tae-node keyset repair --all` first"))
		}
	}
	if len(obstacles) > 0 {
		return refusal("%s cannot be replaced yet, and nothing was changed:\n  %s", s.m.roster.KeyName(order.Old), admin.Abridge(obstacles.lines(), "\n  "))
	}
	s.order, s.proposed = order, map[string]bool{}
	return nil
}

// prepare returns the unsigned proposal for one keyset, after the checks of its ceremony.
func (s *Swapper) prepare(base *protocol.Certificate, order admin.SwapOrder) (*proposal, error) {
	switch other, _ := s.m.proposals.proposed(base.Name); {
	case other != nil && order.Proposer == s.m.roster.OwnKey() && !s.m.proposals.refusedBefore(other):
		return nil, errors.New("another proposal is pending; reject it with `tae-node keyset abort`")
	case base.T == base.N:
		return nil, errors.New("t equals n, so no member can be replaced; re-encrypt the objects under a new keyset")
	case base.Position(order.New) > 0:
		return nil, errors.New("the new node is a member already; use `tae-node keyset replace` or `reshare` first")
	case base.Position(order.Proposer) == 0:
		return nil, errors.New("the proposer is not a member; choose another with --from, or use `tae-node keyset replace` or `reshare` first")
	case base.Suite == protocol.SuiteTAE1:
		return s.prepareReplacement(base, order)
	}
	next := base.Terms
	next.Version++
	next.Generation++
	next.Attempt, next.Members = s.m.proposals.reshareAttempt(base), swapped(base.Members, order.Swap)
	// Advance proposes only when all nodes report the swap, and every version that can do
	// that supports joint reshares.
	return s.m.prepareReshare(&next, base, order.LeaversGone)
}

func (s *Swapper) prepareReplacement(base *protocol.Certificate, order admin.SwapOrder) (*proposal, error) {
	v, index := s.m.table.view(base.Keyset), base.Position(order.Old)
	live, err := lifecycle.LiveCertificates(v, index)
	if err != nil {
		return nil, err
	}
	terms, r, err := protocol.NewReplacement(live, index, order.New, v.FreeAttempt())
	if err != nil {
		return nil, err
	}
	listed := *terms
	listed.Members = base.Members // the new node may not be in the roster yet
	return &proposal{terms: terms, base: base, replacement: r}, cmp.Or(checkExposure(r, order), lifecycle.CheckReplacement(v, &listed, base))
}

func checkExposure(r *protocol.Replacement, order admin.SwapOrder) error {
	if len(r.Former) > 0 && !order.AcceptExposure {
		return errors.New("a node that was replaced earlier still has keys of live epochs, and t discarded disks together can decrypt; " +
			"finish the rotation and destroy those epochs, or pass --accept-exposure")
	}
	return nil
}

// Advance proposes and approves what is due, and returns what remains on any node.
func (s *Swapper) Advance(ctx context.Context, t peer.Transport, order admin.SwapOrder) (waiting []string, err error) {
	// The others first: once they have finished, no further attempt begins here.
	waiting, agreed := s.compare(peer.AskDependence(ctx, t, s.m.roster, order.Old), order.Swap)
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if s.order != order || s.proposed == nil {
		return nil, errors.New("the node has restarted, or has begun another replacement")
	}
	s.lastCall = time.Now()
	obstacles := byReason{}
	// A proposal that one operator will not approve could be aborted only by all together.
	if agreed && order.Proposer == s.m.roster.OwnKey() {
		err = s.propose()
	}
	if err = cmp.Or(err, s.approve(obstacles), s.renewConsent()); err != nil {
		return nil, err
	}
	s.describe(obstacles)
	if names := s.m.dependents(order.Old); len(names) > 0 {
		waiting = append(waiting, "keysets left on this node: "+admin.Abridge(names, ", "))
	}
	if len(waiting) == 0 {
		return nil, nil
	}
	return append(waiting, obstacles.lines()...), nil
}

// compare describes the other nodes that are not finished, and reports whether all of their
// operators are running this swap.
func (s *Swapper) compare(reports []peer.DependenceReport, want admin.Swap) (waiting []string, agreed bool) {
	roster, agreed := s.m.roster, true
	finished := len(locked(&s.m.mu, func() []string { return s.m.dependents(want.Old) })) == 0 &&
		!slices.ContainsFunc(reports, func(r peer.DependenceReport) bool { return r.Keysets > 0 })
	for _, r := range reports {
		agreed = agreed && r.Swap == want
		switch {
		case protocol.IsUnknownOperation(r.Err):
			waiting = append(waiting, r.Name+" runs a version without `cluster replace`; upgrade it")
		case r.Err != nil:
			waiting = append(waiting, r.Name+" is unreachable, or does not list this node yet; see `tae-node doctor`")
		case finished:
		case r.Swap == admin.Swap{}:
			waiting = append(waiting, r.Name+": its operator is not running `tae-node cluster replace`")
		case r.Swap != want:
			waiting = append(waiting, fmt.Sprintf("%s disagrees: it replaces %s with key ed25519:%x --from %s", r.Name, roster.KeyName(r.Swap.Old), r.Swap.New, roster.KeyName(r.Swap.Proposer)))
		case r.Keysets > 0:
			waiting = append(waiting, r.Name+" has not finished")
		}
	}
	return waiting, agreed
}

func (s *Swapper) act(op, keyset string) error {
	return s.record(op, keyset, 0, fmt.Sprintf("cluster replace: %s in the place of %s", s.m.roster.KeyName(s.order.New), s.m.roster.KeyName(s.order.Old)))
}

func (s *Swapper) propose() error {
	running, due := s.m.table.survey(s.order.Swap)
	for _, base := range due[:min(len(due), max(0, swapWindow-len(running)))] {
		if s.proposed[base.Name] {
			return fmt.Errorf("keyset %s: the attempt was aborted; see `tae-node keyset list`", base.Name)
		}
		s.proposed[base.Name] = true
		p, err := s.prepare(base, s.order)
		if err == nil {
			err = s.act("replace", base.Name)
		}
		if err == nil {
			_, err = s.m.proposeWith(p, base.T == 1)
		}
		if err != nil {
			return fmt.Errorf("keyset %s: %w", base.Name, err)
		}
	}
	return nil
}

func (s *Swapper) approve(obstacles byReason) error {
	// The latest first: an earlier proposal for the same keyset was aborted.
	for _, p := range slices.SortedFunc(maps.Values(s.m.proposals.pending), func(a, b *proposal) int { return cmp.Compare(b.terms.Attempt, a.terms.Attempt) }) {
		if p.base == nil || p.base.Position(s.order.Old) == 0 {
			continue
		}
		if sender := offerOf(p).sender; sender != s.order.Proposer || !isSwap(p.terms, p.base, s.order.Swap) {
			obstacles.add(p.terms.Name, fmt.Errorf("a different proposal from %s was not approved; see `tae-node keyset list --pending`", s.m.roster.KeyName(sender)))
			continue
		}
		if err := s.m.table.mayJoin(p, s.m.cfg.AllowOne); err != nil {
			obstacles.add(p.terms.Name, err)
			continue
		}
		err := checkLeavers(p.terms, p.base, s.order.LeaversGone)
		if p.replacement != nil {
			err = checkExposure(p.replacement, s.order)
		}
		if err == nil {
			err = s.act("accept", p.terms.Name)
		}
		if err == nil {
			err = s.m.accept(p)
		}
		if err != nil {
			return refusal("keyset %s: %s", p.terms.Name, reasonOf(err))
		}
	}
	return nil
}

// renewConsent lets the new node fetch its tae1 keys after a restart here, which forgets
// the consent that came with the approval.
func (s *Swapper) renewConsent() error {
	newcomer := s.m.roster.KeyName(s.order.New)
	for _, c := range s.m.table.attempts {
		a := c.attempt
		if a.Phase() == keygen.Complete && replaced(a.Certificate(), s.order.Old) && slices.Contains(s.m.donor.asking(a.Terms()), newcomer) {
			if err := s.act("accept", a.Terms().Name); err != nil {
				return err
			}
			s.m.donor.agreeToHelp(a.Terms(), newcomer)
		}
	}
	return nil
}

// describe adds what other members have refused.
func (s *Swapper) describe(obstacles byReason) {
	running, _ := s.m.table.survey(s.order.Swap)
	for _, id := range running {
		k := s.m.info(id)
		for member, problem := range k.Problems {
			obstacles.add(k.Name, fmt.Errorf("%s: %s", member, problem))
		}
	}
}

// AnswerDependence responds to peer.OpDependence.
func (s *Swapper) AnswerDependence(_ int, body []byte) []byte {
	if len(body) != 32 {
		return peer.Refusal(protocol.CodeMalformed, "expected a node's key")
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	d := peer.Dependence{Keysets: uint32(len(s.m.dependents([32]byte(body))))}
	if time.Since(s.lastCall) < swapLease && s.m.roster.PlaceOf(s.order.New) > 0 {
		d.Swap = s.order.Swap
	}
	return d.Answer()
}

// byReason groups the names of keysets by what is wrong with them.
type byReason map[string][]string

func (b byReason) add(keyset string, err error) {
	if err != nil {
		b[reasonOf(err)] = append(b[reasonOf(err)], keyset)
	}
}

func reasonOf(err error) string { return strings.TrimPrefix(err.Error(), admin.ErrUsage.Error()+": ") }

func (b byReason) lines() (lines []string) {
	for reason, names := range b {
		slices.Sort(names)
		lines = append(lines, "keyset "+admin.Abridge(names, ", ")+": "+reason)
	}
	slices.Sort(lines)
	return lines
}
