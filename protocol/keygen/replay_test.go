package keygen

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// join starts a member's part in a key generation.
func (h *history) join(proposal *Statement, member int) *Attempt {
	seed := secret.New(fixed("seed %d for %x", member, proposal.Terms))
	return must(StartNext(proposal, member, h.keys[member-1], seed, nil))
}

func (h *history) proposeEpoch(base *protocol.Certificate) *Statement {
	terms := base.Terms
	terms.Epoch++
	terms.Attempt = 1
	return ProposeNext(&terms, base, 1, h.keys[0])
}

// Member 1 proposes epoch 2 under the same number before and after a refresh. A faulty member
// replays each statement of the first attempt in the second, and wins if a report names anybody.
func TestGameReplayedAttempt(t *testing.T) {
	testtier.Slow(t)
	h := newHistory(t, 1)
	before := h.proposeEpoch(h.bases[0])
	first := []*Attempt{h.join(before, 1), h.join(before, 2), h.join(before, 3)}
	sharedAgain(t, first, func(*Statement) {})
	aborted := h.join(before, 1)
	if err := aborted.Abandon(); err != nil {
		t.Fatal(err)
	}

	refresh := h.startRefresh(1)
	sharedAgain(t, refresh, func(*Statement) {})
	after := h.proposeEpoch(refresh[0].Certificate())
	if after.ID != before.ID {
		t.Fatal("the attempts have different numbers")
	}

	for _, s := range append(first[0].Statements(), aborted.statements[Abandon][1]) {
		victim := h.join(after, 2)
		added, _ := victim.Add(s)
		if added != (s.Kind == Abandon) {
			t.Errorf("%v of member %d: added is %v", s.Kind, s.Sender, added)
		}

		fault := victim.Fault()
		if disputed := s.Kind != Proposal && s.Kind != Abandon; disputed != (fault != nil) {
			t.Errorf("%v of member %d: got the fault %v", s.Kind, s.Sender, fault)
		}
		if fault != nil && strings.ContainsAny(fault.Error(), "123") {
			t.Errorf("%v of member %d: the report names a member: %v", s.Kind, s.Sender, fault)
		}
	}
}

// Two proposals with one number convict their sender, unless their bases differ.
func TestSecondProposal(t *testing.T) {
	h := newHistory(t, 1)
	base := h.bases[0]
	proposal := func(base *protocol.Certificate, sender, threshold int) *Statement {
		terms := h.bases[0].Terms
		terms.Attempt = 2
		terms.T = threshold
		if base != nil {
			terms.Version++
			terms.Generation++
		}
		return propose(&terms, base, sender, h.keys[sender-1])
	}
	malformed := proposal(base, 1, 3)
	malformed.Payload = malformed.Payload[:10]

	for name, c := range map[string]struct {
		joined, second *Statement
		convicts       bool
	}{
		"two first epochs":            {proposal(nil, 1, 2), proposal(nil, 1, 3), true},
		"two reshares of one base":    {proposal(base, 1, 2), proposal(base, 1, 3), true},
		"a malformed second proposal": {proposal(base, 1, 2), malformed.sign(h.keys[0]), true},
		"two proposers":               {proposal(base, 1, 2), proposal(base, 3, 3), false},
		"a first epoch in a reshare":  {proposal(base, 1, 2), proposal(nil, 1, 2), false},
		"a reshare in a first epoch":  {proposal(nil, 1, 2), proposal(base, 1, 2), false},
	} {
		a := must(StartNext(c.joined, 2, h.keys[1], secret.New(fixed("seed")), h.held[1][0].State))
		if _, err := a.Add(c.second); err == nil {
			t.Errorf("%s: the second proposal was accepted", name)
		}
		if fault := a.Fault(); c.convicts != (fault != nil) || c.convicts && fault.Node != 1 {
			t.Errorf("%s: got the fault %v", name, fault)
		}
	}
}
