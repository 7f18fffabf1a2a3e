package serving

import (
	"reflect"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
)

func at(number int, state keystate.State) Entry {
	return Entry{Epoch: Epoch{Keyset: "k", Number: number, Attempt: 1}, State: state, Text: state.String()}
}

func reportOf(entries ...Entry) Report { return NewReport("", entries) }

func TestReportKeepsEntriesInAnyOrder(t *testing.T) {
	var entries []Entry
	want := map[string][]Entry{}
	for i, keyset := range []string{"a", "a", "b", "a", "c", "c", "b", "b", "a"} {
		e := Entry{Epoch: Epoch{Keyset: keyset, Number: i}}
		entries = append(entries, e)
		want[keyset] = append(want[keyset], e)
	}

	if got := NewReport("n1", entries).entries; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestReasons(t *testing.T) {
	epoch := Epoch{Keyset: "k", Number: 2, Attempt: 1}
	for name, c := range map[string]struct {
		report Report
		want   Member
	}{
		"serves":        {reportOf(at(1, keystate.Damaged), at(2, keystate.Active)), Member{Reason: Serves, Text: "active"}},
		"silent":        {Report{Silent: true}, Member{Reason: Silent}},
		"behind":        {reportOf(at(1, keystate.Active), at(2, keystate.AwaitKeys)), Member{Reason: OtherEpoch, Text: "active"}},
		"later damaged": {reportOf(at(2, keystate.Active), at(3, keystate.Damaged)), Member{Reason: Stalled, Text: "damaged"}},
		"disabled":      {reportOf(at(1, keystate.NotServed), at(2, keystate.Disabled)), Member{Reason: Disabled, Text: "disabled"}},
		"denied":        {reportOf(at(2, keystate.Denied)), Member{Reason: Denied, Text: "denied by policy"}},
		"left":          {reportOf(at(1, keystate.NotServed), at(2, keystate.Left)), Member{Reason: Left, Text: "left"}},
		"starting":      {reportOf(at(2, keystate.Starting)), Member{Reason: Waiting, Text: "starting"}},
		"other keyset":  {reportOf(Entry{Epoch: Epoch{Keyset: "other", Number: 2, Attempt: 1}, State: keystate.Active}), Member{Reason: Missing}},
	} {
		if got := Of(epoch, []Report{c.report})[0]; got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestCurrent(t *testing.T) {
	first := reportOf(at(1, keystate.Active))
	second := reportOf(at(1, keystate.Retired), at(2, keystate.Active))
	repeated := reportOf(at(2, keystate.Active), at(2, keystate.Active), at(2, keystate.Active))
	for name, c := range map[string]struct {
		reports []Report
		want    int
	}{
		"none":               {[]Report{{Silent: true}}, 0},
		"most":               {[]Report{second, first, first}, 1},
		"tie":                {[]Report{first, second}, 2},
		"a node counts once": {[]Report{repeated, first, first}, 1},
	} {
		if got := Current("k", c.reports).Number; got != c.want {
			t.Errorf("%s: got epoch %d, want %d", name, got, c.want)
		}
	}
}
