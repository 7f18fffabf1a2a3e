package former

import (
	"testing"

	"github.com/tae/tae/internal/node/admin"
)

// In joinedLate, this node became a member at epoch 2, and so has missed the first change.
var joinedLate = Record{}.With(termsOf(2, 2, 5), termsOf(3, 2, 6), nameOf)

func TestHearsayNeedsAnHonestMember(t *testing.T) {
	type epochs = map[[32]byte]uint16
	const neverMember admin.Stage = ""
	for name, c := range map[string]struct {
		heard Hearsay
		want  admin.Stage
	}{
		"nobody knows":                      {Hearsay{}, admin.StageUnknown},
		"the same, for a new epoch":         {Hearsay{OneSuffices: true}, admin.StageUnknown},
		"t say that it never was a member":  {Hearsay{Epochs: epochs{{1}: 0, {2}: 0}}, neverMember},
		"t-1 say so":                        {Hearsay{Epochs: epochs{{1}: 0}}, admin.StageUnknown},
		"one of the t is no member":         {Hearsay{Epochs: epochs{{1}: 0, {9}: 0}}, admin.StageUnknown},
		"a third contradicts them":          {Hearsay{Epochs: epochs{{1}: 0, {2}: 0, {3}: 2}}, admin.StageUnknown},
		"t name an epoch, and one hides it": {Hearsay{Epochs: epochs{{1}: 2, {2}: 2, {3}: 0}}, admin.StageNoNewEpoch},
		"one names it, for a new epoch":     {Hearsay{Epochs: epochs{{1}: 0, {2}: 2, {3}: 1}, OneSuffices: true}, admin.StageNoNewEpoch},
	} {
		f := Facts{Terms: termsOf(3, 2, 6), Reports: []Report{{Oldest: &Oldest{Held: 2}}}, Heard: c.heard}
		if got, _ := joinedLate.Assess(f, nodeOf(4)); got.Stage != c.want {
			t.Errorf("%s: got %q, want %q", name, got.Stage, c.want)
		}
	}
}

func TestUnrecordedNodeHadNoLaterEpoch(t *testing.T) {
	for name, c := range map[string]struct {
		other *Oldest
		want  admin.Stage
	}{
		"the epochs up to the join are gone": {&Oldest{Held: 3}, admin.StageNone},
		"one is archived":                    {&Oldest{Held: 3, Stored: 2}, admin.StageArchived},
		"one is held":                        {&Oldest{Held: 2}, admin.StageUnknown},
		"a member is silent":                 {nil, admin.StageUnknown},
	} {
		f := Facts{Terms: termsOf(3, 3, 6), Reports: []Report{{Oldest: &Oldest{Held: 3}}, {Oldest: c.other}}}
		if got, _ := joinedLate.Assess(f, nodeOf(4)); got.Stage != c.want {
			t.Errorf("%s: got %q, want %q", name, got.Stage, c.want)
		}
	}
}
