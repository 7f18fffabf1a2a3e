package serving

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
)

// words are what a member can say about the keyset "k": the states of its epochs, from the first.
var words = map[string][]keystate.State{
	"serves":     {keystate.Active},
	"silent":     nil,
	"stalled":    {keystate.NotServed},
	"disabled":   {keystate.Disabled},
	"denied":     {keystate.Denied},
	"deleted":    {keystate.Destroyed},
	"missing":    nil,
	"name":       {keystate.Deleted},
	"aborted":    {keystate.Abandoned},
	"proposed":   {keystate.Proposed},
	"generating": {keystate.AwaitSignatures},
	"squatted":   {keystate.DestroyedHere, keystate.Proposed},
	"half":       {keystate.DestroyedHere, keystate.Damaged},
	"retired":    {keystate.Retired, keystate.Active},
	"closed":     {keystate.Closed, keystate.Active},
	"destroyed":  {keystate.DestroyedHere, keystate.Active},
}

func saying(t int, list ...string) (reports []Report) {
	for i, word := range list {
		var entries []Entry
		for epoch, state := range words[word] {
			entries = append(entries, Entry{Epoch: Epoch{"k", epoch + 1, 1}, State: state, T: t})
		}
		r := NewReport(fmt.Sprint("n", i+1), entries)
		r.Silent = word == "silent"
		reports = append(reports, r)
	}
	return reports
}

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		members            string
		certified, without State
		erased             bool
	}{
		{"serves serves deleted deleted", StateActive, StateNoQuorum, false},
		{"deleted deleted stalled stalled", StateDeleted, StateDeleted, false},
		{"deleted deleted silent silent", StateNoQuorum, StateNoQuorum, false},
		{"deleted deleted deleted silent", StateDeleted, StateDeleted, false},
		{"deleted deleted deleted missing", StateDeleted, StateDeleted, false},
		{"deleted deleted deleted half", StateDeleted, StateDeleted, false},
		{"deleted name squatted deleted", StateDeleted, StateDeleted, true},
		{"missing missing missing serves", StateNoQuorum, StateUnknown, false},
		{"missing aborted proposed silent", StateNoQuorum, StateUnknown, false},
		{"missing missing silent silent", StateNoQuorum, StateNoQuorum, false},
		{"missing missing generating generating", StateNoQuorum, StateNoQuorum, false},
		{"disabled disabled deleted serves", StateDisabled, StateDisabled, false},
		{"disabled disabled silent silent", StateNoQuorum, StateNoQuorum, false},
		{"denied disabled deleted serves", StateDenied, StateDenied, false},
		{"denied denied silent serves", StateNoQuorum, StateNoQuorum, false},
	} {
		reports := saying(2, strings.Fields(c.members)...)
		for certified, want := range map[bool]State{true: c.certified, false: c.without} {
			if got := Judge(Facts{Keyset: "k", Certified: certified, T: 2, Reports: reports}).State; got != want {
				t.Errorf("%s, certified %v: got %q, want %q", c.members, certified, got, want)
			}
		}
		if got := Erased("k", reports); got != c.erased {
			t.Errorf("%s: erased is %v", c.members, got)
		}
	}
}

func TestEpochStates(t *testing.T) {
	for members, want := range map[string]string{
		"retired retired closed destroyed":     "[] []",
		"retired closed closed destroyed":      "[1] []",
		"silent destroyed destroyed destroyed": "[1] [1]",
		"silent silent destroyed destroyed":    "[] []",
	} {
		v := Judge(Facts{Keyset: "k", Certified: true, T: 2, Reports: saying(2, strings.Fields(members)...)})
		if got := fmt.Sprint(v.Closed, v.Destroyed); got != want {
			t.Errorf("%s: closed and destroyed are %s, want %s", members, got, want)
		}
	}
}

func TestBeingCreated(t *testing.T) {
	for members, want := range map[string]bool{
		"serves generating silent silent":    true,
		"generating stalled stalled stalled": false,
		"serves serves serves serves":        false,
	} {
		if got := Judge(Facts{Keyset: "k", T: 2, Reports: saying(2, strings.Fields(members)...)}).BeingCreated(); got != want {
			t.Errorf("%s: got %v", members, got)
		}
	}
}

func TestOneMemberChangesNoThreshold(t *testing.T) {
	for _, c := range []struct{ honest, faulty, want int }{{3, 1, 3}, {2, 5, 2}, {0, 5, 2}} {
		reports := slices.Concat(saying(c.honest, "deleted", "deleted", "deleted", "deleted"), saying(c.faulty, "serves"))
		if got := Judge(Facts{Keyset: "k", T: 2, Reports: reports}).T; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// multisets returns every choice of size words, in any order.
func multisets(from []string, size int) (all [][]string) {
	if size == 0 {
		return [][]string{nil}
	}
	for i := range from {
		for _, rest := range multisets(from[i:], size-1) {
			all = append(all, append(rest, from[i]))
		}
	}
	return all
}

// misjudgements counts the combinations of reports in which the faulty members bring about a state
// that no honest one supports, take the state active away, or hide that keys remain.
func misjudgements(n, t, faulty int) (count int) {
	choices := []string{"serves", "silent", "stalled", "disabled", "denied", "deleted", "missing"}
	witnesses := map[State][]string{StateActive: {"serves"}, StateDeleted: {"deleted"}, StateUnknown: {"missing"},
		StateDisabled: {"disabled", "deleted"}, StateDenied: {"denied", "disabled", "deleted"}}
	for _, honest := range multisets(choices, n-faulty) {
		serving := len(slices.DeleteFunc(slices.Clone(honest), func(word string) bool { return word != "serves" }))
		remains := slices.ContainsFunc(honest, func(word string) bool { return word != "deleted" })
		for _, lies := range multisets(choices, faulty) {
			reports := saying(t, slices.Concat(honest, lies)...)
			for _, certified := range []bool{true, false} {
				state := Judge(Facts{Keyset: "k", Certified: certified, T: t, Reports: reports}).State
				witnessed := slices.ContainsFunc(honest, func(word string) bool { return slices.Contains(witnesses[state], word) })
				if state != StateNoQuorum && !witnessed || certified && serving >= t && state != StateActive || remains && Erased("k", reports) {
					count++
				}
			}
		}
	}
	return count
}

func TestGameFaultyMembersDecideNoState(t *testing.T) {
	for _, c := range []struct{ n, t int }{{2, 2}, {3, 2}, {4, 2}, {5, 2}, {4, 3}, {5, 3}, {6, 3}, {7, 4}} {
		if got := misjudgements(c.n, c.t, c.t-1); got != 0 {
			t.Errorf("%d of %d: %d combinations are misjudged", c.t, c.n, got)
		}
	}
	if misjudgements(4, 2, 2) == 0 {
		t.Error("control: t faulty members decide nothing either")
	}
}

func TestFailedRepairHidesNoDeletion(t *testing.T) {
	if !IsDeleted([]keystate.State{keystate.Destroyed, keystate.NothingToRepair}) {
		t.Error("a repair that has ended counts as keys")
	}
	if IsDeleted([]keystate.State{keystate.Destroyed, keystate.Repairing}) {
		t.Error("a repair under way, which may bring keys back, counts as none")
	}
}
