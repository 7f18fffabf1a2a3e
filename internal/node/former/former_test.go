package former

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

func nameOf(key [32]byte) string { return fmt.Sprint("n", key[0]) }

func nodeOf(i byte) Node { return Node{Key: [32]byte{i}, Name: fmt.Sprint("n", i)} }

// termsOf returns a keyset of n1, n2, n3 and a fourth node.
func termsOf(version uint32, epoch uint16, fourth byte) *protocol.Terms {
	return &protocol.Terms{Keyset: protocol.KeysetID{7}, Name: "orders", Suite: protocol.SuiteTAE3, N: 4, T: 2,
		Version: version, Generation: version, Epoch: epoch, Members: [][32]byte{{1}, {2}, {3}, {fourth}}}
}

// In replaced, n5 has taken the place of n4 at epoch 2.
var replaced = Record{}.With(termsOf(1, 2, 4), termsOf(2, 2, 5), nameOf)

func TestFrozenRecord(t *testing.T) {
	text, err := os.ReadFile("testdata/v1.json")
	if err != nil {
		t.Fatal(err)
	}
	if got := replaced.Text(); got != string(text) {
		t.Errorf("got %s, want %s", got, text)
	}
	r, err := parse(text)
	want := Member{Node: nodeOf(4), Version: 1, Epoch: 2, Generation: 1}
	if got, known := r.Had(termsOf(2, 9, 5), nodeOf(4)); got != want || !known {
		t.Errorf("got %+v and error %v, want %+v", got, err, want)
	}
	if _, err := parse([]byte(`{"version":2}`)); err == nil {
		t.Error("reads an unknown version")
	}
}

func TestRecordWithGap(t *testing.T) {
	refreshed := replaced.With(termsOf(2, 5, 5), termsOf(3, 5, 5), nameOf)
	afterGap := replaced.With(termsOf(4, 8, 5), termsOf(5, 8, 6), nameOf)
	for name, c := range map[string]struct {
		record Record
		terms  *protocol.Terms
		node   byte
		epoch  uint16
		known  bool
	}{
		"no change so far":         {Record{}, termsOf(1, 9, 5), 4, 0, true},
		"no record":                {Record{}, termsOf(2, 9, 5), 4, 0, false},
		"a recorded refresh since": {refreshed, termsOf(3, 9, 5), 4, 2, true},
		"never a member":           {refreshed, termsOf(3, 9, 5), 9, 0, true},
		"an unseen change since":   {replaced, termsOf(3, 9, 5), 4, 0, false},
		"left before a gap":        {afterGap, termsOf(5, 9, 6), 4, 0, false},
		"left after a gap":         {afterGap, termsOf(5, 9, 6), 5, 8, true},
	} {
		if got, known := c.record.Had(c.terms, nodeOf(c.node)); got.Epoch != c.epoch || known != c.known {
			t.Errorf("%s: got epoch %d, known %v; want %d, %v", name, got.Epoch, known, c.epoch, c.known)
		}
	}
}

func TestStages(t *testing.T) {
	clean := Report{Name: "n1", Oldest: &Oldest{Held: 3, Stored: 3}}
	beside := func(other Report) Facts { return Facts{Terms: termsOf(2, 3, 5), Reports: []Report{clean, other}} }
	own := func(d *admin.Destruction) Facts {
		return Facts{Terms: termsOf(2, 4, 5), Reports: []Report{{Oldest: &Oldest{Held: 2}}}, Retired: map[uint16]*admin.Destruction{2: d, 3: nil}}
	}
	unrecorded := func(other *Oldest) Facts {
		return Facts{Terms: termsOf(3, 3, 5), Deleted: true, Reports: []Report{{Oldest: &Oldest{}}, {Oldest: other}}}
	}
	scheduled := &admin.Destruction{State: admin.DestructionScheduled}
	for name, c := range map[string]struct {
		facts      Facts
		stage      admin.Stage
		step       admin.ExposureStep
		unfinished bool
	}{
		"a member":               {Facts{Terms: termsOf(1, 2, 4)}, admin.StageMember, admin.StepReplace, true},
		"only reshared":          {Facts{Terms: termsOf(2, 2, 5)}, admin.StageNoNewEpoch, admin.StepAccept, true},
		"to be deleted":          {Facts{Terms: termsOf(2, 2, 5), Deletion: scheduled}, admin.StageNoNewEpoch, admin.StepWait, true},
		"deleted only here":      {Facts{Terms: termsOf(1, 3, 4), Deleted: true, Reports: []Report{clean}}, admin.StageHeld, admin.StepAwaitHolders, true},
		"leftover":               {Facts{Terms: termsOf(2, 2, 5), Leftover: true, Reports: []Report{{Oldest: &Oldest{Held: 2}}}}, admin.StageHeld, admin.StepDestroy, true},
		"leftover, but renewed":  {Facts{Terms: termsOf(2, 3, 5), Leftover: true, Reports: []Report{clean}}, admin.StageNone, admin.StepFinished, false},
		"not scheduled":          {own(nil), admin.StageHeld, admin.StepDestroy, true},
		"scheduled":              {own(scheduled), admin.StageHeld, admin.StepWait, true},
		"overdue":                {own(&admin.Destruction{State: admin.DestructionOverdue}), admin.StageHeld, admin.StepResolve, true},
		"another has it":         {beside(Report{Oldest: &Oldest{Held: 2}}), admin.StageHeld, admin.StepAwaitHolders, true},
		"silent":                 {beside(Report{Undestroyed: 2}), admin.StageUnknown, admin.StepReach, true},
		"silent after its turn":  {beside(Report{Undestroyed: 3}), admin.StageUnknown, admin.StepReach, false},
		"archived":               {beside(Report{Oldest: &Oldest{Held: 3, Stored: 1}}), admin.StageArchived, admin.StepFinished, false},
		"purged":                 {beside(clean), admin.StageNone, admin.StepFinished, false},
		"purged, without record": {Facts{Terms: termsOf(3, 3, 5), Reports: []Report{clean}}, admin.StageUnknown, admin.StepAskElsewhere, false},
		"erased, without record": {unrecorded(&Oldest{}), admin.StageNone, admin.StepFinished, false},
		"the same, but archived": {unrecorded(&Oldest{Stored: 3}), admin.StageArchived, admin.StepFinished, false},
		"the same, but held":     {unrecorded(&Oldest{Held: 3}), admin.StageUnknown, admin.StepAskElsewhere, false},
		"the same, but silent":   {unrecorded(nil), admin.StageUnknown, admin.StepAskElsewhere, false},
	} {
		k, _ := replaced.Assess(c.facts, nodeOf(4))
		if k.Stage != c.stage || k.Step != c.step || k.Unfinished != c.unfinished {
			t.Errorf("%s: got %+v, want %s, %s, unfinished %v", name, k, c.stage, c.step, c.unfinished)
		}
	}
	if k, _ := replaced.Assess(own(nil), nodeOf(4)); fmt.Sprint(k.Retired) != "[2]" {
		t.Errorf("got the epochs %v to destroy, want only 2", k.Retired)
	}
}

func TestCancellationStopsEviction(t *testing.T) {
	stopped := &admin.Destruction{State: admin.DestructionPostponed, CancelledBy: []string{"n2"}}
	for name, f := range map[string]Facts{
		"destruction": {Terms: termsOf(2, 3, 5), Retired: map[uint16]*admin.Destruction{1: stopped, 2: stopped}},
		"deletion":    {Terms: termsOf(2, 2, 5), Deletion: stopped},
	} {
		k, _ := replaced.Assess(f, nodeOf(4))
		e := admin.Exposure{Key: "k", Keysets: []admin.KeysetExposure{k}}
		e.Advise(0)
		if e.Step != admin.StepResolve || !strings.Contains(e.Advice, "the operator of n2 has cancelled") {
			t.Errorf("%s: got %s: %s, want the cancellation of n2", name, e.Step, e.Advice)
		}
	}
}

func TestProposer(t *testing.T) {
	listed := []Node{nodeOf(1), nodeOf(3), nodeOf(4), nodeOf(5), nodeOf(6)}
	type members = [][32]byte
	for name, c := range map[string]struct {
		keysets []members
		want    string
	}{
		"the new node has the leaver's index": {[]members{{{1}, {4}, {3}}}, "n4"},
		"several new nodes":                   {[]members{{{1}, {6}, {5}, {3}, {4}}}, "n6"},
		"no new node":                         {[]members{{{3}, {1}}}, "n3"},
		"keysets with different members":      {[]members{{{1}, {3}, {5}}, {{1}, {3}, {4}}}, "n3"},
		"nothing to renew":                    {nil, ""},
	} {
		var keysets []*protocol.Terms
		for _, m := range c.keysets {
			keysets = append(keysets, &protocol.Terms{Members: m})
		}
		if got := Proposer(listed, keysets); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// This node joined in epoch 2, after n4 had left. It has no record of that.
func TestHeardEpochIsLimited(t *testing.T) {
	joined := Record{}.With(termsOf(2, 2, 5), termsOf(3, 2, 6), nameOf)
	grown := Record{}.With(termsOf(2, 2, 5), termsOf(3, 2, 5), nameOf)
	for name, c := range map[string]struct {
		record Record
		active uint16
		heard  uint16
		want   admin.Stage
	}{
		"it had the active epoch":      {joined, 2, 2, admin.StageNoNewEpoch},
		"it had an earlier one":        {joined, 2, 1, admin.StageNone},
		"a liar names a later one":     {joined, 3, 9, admin.StageNone},
		"the same, if nobody has left": {grown, 3, 9, admin.StageNone},
		"the record is lost":           {Record{}, 3, 3, admin.StageNoNewEpoch},
	} {
		heard := Hearsay{Epochs: map[[32]byte]uint16{{1}: c.heard}, OneSuffices: true}
		got, _ := c.record.Assess(Facts{Terms: termsOf(3, c.active, 6), Heard: heard}, nodeOf(4))
		if got.Stage != c.want {
			t.Errorf("%s: got %v, want %v", name, got.Stage, c.want)
		}
	}
}
