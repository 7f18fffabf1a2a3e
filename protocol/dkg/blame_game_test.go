package dkg

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// In these games, member 3 tries to have an honest member named, or to go unnamed itself. The
// controls are the mutants dkg-* that name them.

// wantFault requires that the members' runs have ended in a fault of node, or for 0 in a dispute.
func (c *cluster) wantFault(node int, reason string, members ...int) {
	c.t.Helper()
	for _, m := range members {
		_, err := c.runs[m].Result()
		var fault *Fault
		if !errors.As(err, &fault) || fault.Node != node || !strings.Contains(fault.Reason, reason) {
			c.t.Errorf("member %d: got %v, want a fault of node %d with %q", m, err, node, reason)
		}
	}
}

// Member 3 shows member 1 a bad deal, and member 2 a good one in its place. After member 1's
// complaint, it opens the good one.
func TestGameTwoFacedDeals(t *testing.T) {
	t.Parallel()
	c := seeded(t, 3, 2)
	own := c.runs[liar]
	c.say = func(phase Phase, from, to int, b []byte) []byte {
		if phase == PhaseDeals && from == liar && to == 1 {
			return badShare(0, wrongShare, honestly)(own, phase, b)
		}
		return b
	}
	c.runPhases(nil)

	noError(t, own.justify([]complaint{{group: 0, receiver: 1}}))
	_ = c.runs[2].Add(PhaseJustifications, liar, own.Say(PhaseJustifications)) // Result returns the fault
	c.wantFault(0, "different deals", 1, 2)
}

// Member 3 shows dealer 1 one complaint and member 2 another, which the dealer seems not to justify.
func TestGameTwoFacedComplaints(t *testing.T) {
	t.Parallel()
	c := seeded(t, 3, 2)
	c.say = func(phase Phase, from, to int, b []byte) []byte {
		if from == liar && to == 2 {
			return complain(1)(c.runs[liar], phase, b)
		}
		return b
	}
	c.runPhases(complain(0))

	c.wantFault(0, "different responses", 2)
}

func keySignature(s *sealed) []byte  { return s.keySig }
func dealSignature(s *sealed) []byte { return s.sig }

// wrongSignature gives member 3's deal to member 1 a signature of its deal to member 2.
func wrongSignature(g int, signature func(*sealed) []byte) func(*Run, Phase, []byte) []byte {
	return only(PhaseDeals, func(r *Run, b []byte) []byte {
		deals := r.in[PhaseDeals][liar].halves[g].sealed
		return bytes.Replace(b, signature(deals[1]), signature(deals[2]), 1)
	})
}

// A deal with a good share and a wrong signature must not reach kyber, which would name nobody.
func TestGameDealSignatures(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	for g := range groups {
		for _, signature := range []func(*sealed) []byte{keySignature, dealSignature} {
			c := seeded(t, 3, 2)
			c.runPhases(wrongSignature(g, signature))
			c.wantFault(liar, "dealt node 1 an invalid "+groups[g].name, 1, 2)
		}
	}
}

func TestPayloadSender(t *testing.T) {
	t.Parallel()
	c := seeded(t, 3, 2)
	c.runPhases(badShare(0, wrongShare, honestly))

	for phase := PhaseKeys; phase < PhaseDone; phase++ {
		payload := bytes.Clone(c.runs[liar].Say(phase))
		payload[headerSize-1] = 1

		again := seeded(t, 3, 2)
		_ = again.runs[2].Add(phase, liar, payload) // Result returns the fault
		again.wantFault(liar, "belongs to another member", 2)
	}
}
