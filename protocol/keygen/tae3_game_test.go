package keygen

import (
	"bytes"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// deliver gives every member the others' statements of these kinds, one kind after the other.
func deliver(attempts []*Attempt, kinds ...Kind) {
	for _, kind := range kinds {
		for _, to := range attempts {
			for _, from := range attempts {
				must(to.Add(from.statements[kind][from.self]))
			}
			must(to.Step())
		}
	}
}

// In a refresh, member 3 complains in member 2's name. It wins if member 1 opens its deal to
// member 2, which would give it member 1's old share. In the control, it has member 2's node key.
func TestGameForgedComplaint(t *testing.T) {
	testtier.Slow(t)
	h := newHistory(t, 1)
	for signer, wins := range map[int]bool{3: false, 2: true} {
		attempts := h.startRefresh(1)
		deliver(attempts, GroupKeys, Deals)
		complaint := *attempts[1].statements[Responses][2]
		complaint.Payload = bytes.Clone(complaint.Payload)
		clear(complaint.Payload[len(complaint.Payload)-6:]) // the verdicts on three dealers in two groups

		dealer := attempts[0]
		must(dealer.Add(attempts[2].statements[Responses][3]))
		_, err := dealer.Add(complaint.sign(h.keys[signer-1]))
		if opened := dealer.run.say(phaseOf[Justifications]) != nil; opened != wins {
			t.Errorf("signed by member %d: opened is %v, error %v", signer, opened, err)
		}
	}
}

// A joint reshare has one seed. If a dealer drew the same coefficients in two epochs, the
// difference of its deals would be that of its old shares. The control is the mutant dkg-joint-session.
func TestGameJointCoins(t *testing.T) {
	testtier.Slow(t)
	attempts := newHistory(t, 2).startRefresh(2)
	deliver(attempts, GroupKeys)
	deals, ok := splitParts(attempts[0].statements[Deals][1].Payload, 2)
	if !ok {
		t.Fatal("the deals do not have two parts")
	}

	const slopeAt = 35 + 3*32 + 1 + 32 // after the start, seen, t and the constant term
	if bytes.Equal(deals[0][slopeAt:][:32], deals[1][slopeAt:][:32]) {
		t.Error("the dealer has the same coefficient in both epochs")
	}
}

// Member 3 states other final polynomials, and wins if member 1 certifies all the same. Member 1
// would have to keep its keys for a certificate that never completes. The control states the right ones.
func TestGameOtherPolynomials(t *testing.T) {
	testtier.Slow(t)
	h := newHistory(t, 1)
	for _, control := range []bool{false, true} {
		attempts := h.startRefresh(1)
		deliver(attempts, GroupKeys, Deals, Responses)
		check := *attempts[2].statements[Check][3]
		if !control {
			check.Payload = h.held[2][0].State.statements[Check][3].Payload // the same keys in the old sharing
		}

		victim := attempts[0]
		must(victim.Add(attempts[1].statements[Check][2]))
		must(victim.Add(check.sign(h.keys[2])))
		_, err := victim.Step()
		disputed := victim.Fault() != nil && victim.Fault().Node == 0
		if victim.Certified() != control || disputed == control {
			t.Errorf("control %v: certified is %v, error %v", control, victim.Certified(), err)
		}
	}
}
