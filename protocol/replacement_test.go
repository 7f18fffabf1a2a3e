package protocol

import (
	"crypto/ed25519"
	"errors"
	"slices"
	"testing"
)

// These tests pin the checks of this package on which the proof of replacement relies
// (docs/spec/tests.md). Their certificates have made-up check values, which only nodes can verify.

func nodeKeys(nodes ...int) (keys [][32]byte) {
	for _, node := range nodes {
		keys = append(keys, [32]byte(fixedNodeKey(node).Public().(ed25519.PublicKey)))
	}
	return keys
}

// generatedEpoch returns an unsigned certificate at 2 of 4, for nodes 1 to 4.
func generatedEpoch(epoch uint16) *Certificate {
	terms := Terms{Name: "k", Suite: SuiteTAE1, N: 4, T: 2, Members: nodeKeys(1, 2, 3, 4), Modes: ModesOf(ModeSealed),
		Limits: Limits{MaxBatch: 128, ObjectsLog2: 36}, Version: 1, Epoch: epoch, Attempt: 1}
	return &Certificate{Terms: terms, Checks: make([][32]byte, 4)}
}

// withOtherKeys returns a copy of a certificate with another check value.
func withOtherKeys(c *Certificate) *Certificate {
	other := *c
	other.Checks = slices.Clone(c.Checks)
	other.Checks[0][0] ^= 1
	return &other
}

func proposeReplacement(t *testing.T, index, newcomer int, live ...*Certificate) (*Terms, *Replacement) {
	t.Helper()
	terms, r, err := NewReplacement(live, index, nodeKeys(newcomer)[0], live[len(live)-1].Attempt+1)
	if err != nil {
		t.Fatal(err)
	}
	return terms, r
}

// afterReplacement returns the unsigned certificate that the first of the live epochs gets.
func afterReplacement(t *testing.T, index, newcomer int, live ...*Certificate) *Certificate {
	t.Helper()
	c, err := live[0].Replace(proposeReplacement(t, index, newcomer, live...))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// A node may join a next epoch without its operator, so such an epoch must not change who gets keys.
func TestNextEpochKeepsMembers(t *testing.T) {
	base := generatedEpoch(1)
	for name, c := range map[string]struct {
		members [][32]byte
		want    error
	}{
		"control":        {nodeKeys(1, 2, 3, 4), nil},
		"another member": {nodeKeys(1, 2, 3, 5), ErrNextEpoch},
		"another order":  {nodeKeys(1, 2, 4, 3), ErrNextEpoch},
	} {
		next := generatedEpoch(2).Terms
		next.Members = c.members
		if err := next.CheckNextEra(&base.Terms); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// A node with two indices would hold all keys at t = 2, and its signature would count twice.
func TestMembersAreDistinct(t *testing.T) {
	terms := generatedEpoch(1).Terms
	if err := terms.Validate(false); err != nil {
		t.Fatalf("control: %v", err)
	}
	terms.Members = nodeKeys(1, 2, 3, 1)
	if err := terms.Validate(false); err == nil {
		t.Error("terms that list a node twice are valid")
	}
}

// Operators approve the exchange of one member. Listing a second one as a former member does not hide its exchange.
func TestReplacementChangesOneMember(t *testing.T) {
	base := generatedEpoch(1)
	terms, r := proposeReplacement(t, 4, 5, base)
	if err := CheckReplacement(terms, r, base); err != nil {
		t.Fatalf("control: %v", err)
	}
	terms.Members = nodeKeys(1, 2, 6, 5)
	r.Former = nodeKeys(3)
	if err := CheckReplacement(terms, r, base); !errors.Is(err, ErrReplacement) {
		t.Errorf("got %v, want %v", err, ErrReplacement)
	}
}

// One signature serves all live epochs, so it must be valid for no other members, newcomer or keys.
func TestReplacementSignatureCovers(t *testing.T) {
	retired, active := generatedEpoch(1), generatedEpoch(2)
	signature := afterReplacement(t, 4, 5, retired, active).Sign(fixedNodeKey(1))
	otherIndex := afterReplacement(t, 4, 5, retired, active)
	otherIndex.Replacement.Index = 3
	otherGenerators := generatedEpoch(1)
	otherGenerators.Members = nodeKeys(1, 2, 3, 5)
	for name, c := range map[string]struct {
		cert *Certificate
		want bool
	}{
		"control":                        {afterReplacement(t, 4, 5, retired, active), true},
		"another newcomer":               {afterReplacement(t, 4, 6, retired, active), false},
		"another index":                  {otherIndex, false},
		"other keys of a retired epoch":  {afterReplacement(t, 4, 5, withOtherKeys(retired), active), false},
		"other generators of that epoch": {afterReplacement(t, 4, 5, otherGenerators, active), false},
	} {
		if got := c.cert.VerifyMember(1, signature[:]); got != c.want {
			t.Errorf("%s: the signature is valid: got %v, want %v", name, got, c.want)
		}
	}
}

// The signatures cover only the list of live epochs, so a certificate must have the keys that the list names.
func TestReplacedCertificateHasListedKeys(t *testing.T) {
	listed := generatedEpoch(2)
	terms, r := proposeReplacement(t, 4, 5, listed)
	for name, c := range map[string]struct {
		cert *Certificate
		want error
	}{
		"control":           {listed, nil},
		"other keys":        {withOtherKeys(listed), ErrReplacement},
		"an unlisted epoch": {generatedEpoch(1), ErrReplacement},
	} {
		if _, err := c.cert.Replace(terms, r); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// A member that stays signs only for the keys that it holds, and remembers who has held them.
func TestReplacementMatchesHeldEpochs(t *testing.T) {
	retired, active := generatedEpoch(1), generatedEpoch(2)
	terms, r := proposeReplacement(t, 4, 5, retired, active)
	if err := r.Matches(terms, []*Certificate{retired, active}); err != nil {
		t.Errorf("control: %v", err)
	}
	if err := r.Matches(terms, []*Certificate{withOtherKeys(retired), active}); !errors.Is(err, ErrReplacement) {
		t.Errorf("other keys of a retired epoch: got %v, want %v", err, ErrReplacement)
	}

	held := afterReplacement(t, 4, 5, active)
	terms, r = proposeReplacement(t, 4, 6, held)
	r.Former = nil
	if err := r.Matches(terms, []*Certificate{held}); !errors.Is(err, ErrReplacement) {
		t.Errorf("a former member is left out: got %v, want %v", err, ErrReplacement)
	}
}

// Nodes 4, 5 and 6 have had index 4 of an epoch, one after another. None of them gets index 3.
func TestNoNodeGetsAnotherIndex(t *testing.T) {
	held := afterReplacement(t, 4, 6, afterReplacement(t, 4, 5, generatedEpoch(1)))
	for node, want := range map[int]error{4: ErrReplacement, 5: ErrReplacement, 6: ErrReplacement, 7: nil} {
		_, _, err := NewReplacement([]*Certificate{held}, 3, nodeKeys(node)[0], held.Attempt+1)
		if !errors.Is(err, want) {
			t.Errorf("node %d: got %v, want %v", node, err, want)
		}
	}
}

// A reader takes a certificate only if it lists every member, and every member has signed.
func TestVerifyAmong(t *testing.T) {
	for name, c := range map[string]struct {
		signers, listed []int
		want            bool
	}{
		"control":                     {[]int{1, 2, 3, 5}, []int{5, 3, 2, 1}, true},
		"a stayer has not signed":     {[]int{1, 2, 2, 5}, []int{1, 2, 3, 5}, false},
		"the newcomer has not signed": {[]int{1, 2, 3, 4}, []int{1, 2, 3, 5}, false},
		"a member is not listed":      {[]int{1, 2, 3, 5}, []int{1, 2, 3, 4}, false},
	} {
		cert := afterReplacement(t, 4, 5, generatedEpoch(1))
		for _, signer := range c.signers {
			cert.Signatures = append(cert.Signatures, cert.Sign(fixedNodeKey(signer)))
		}
		if _, err := cert.VerifyAmong(nodeKeys(c.listed...)); (err == nil) != c.want {
			t.Errorf("%s: got the error %v, want valid: %v", name, err, c.want)
		}
	}
}
