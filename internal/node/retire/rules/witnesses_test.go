package rules

import (
	"errors"
	"strings"
	"testing"
)

func TestWitnessesCoverAnEpoch(t *testing.T) {
	witness := Member{Witness: true, Archives: true}
	restored := Member{Archives: true}
	acknowledged := Member{Covers: true, Archives: true}
	withoutArchive := Member{Witness: true}
	silent := Member{Witness: true, Archives: true, Err: errors.New("is down")}
	for name, c := range map[string]struct {
		t                  int
		members            []Member
		witnessed, covered bool
	}{
		"one record is lost":            {2, []Member{witness, witness, witness, restored}, true, true},
		"two are":                       {2, []Member{witness, witness, restored, restored}, false, false},
		"two are, at 3 of 4":            {3, []Member{witness, witness, restored, restored}, true, true},
		"one of them was acknowledged":  {2, []Member{witness, witness, acknowledged, restored}, false, false},
		"all have acknowledged":         {2, []Member{acknowledged, acknowledged, acknowledged}, false, true},
		"a member has no archive":       {2, []Member{witness, witness, withoutArchive, restored}, true, false},
		"a silent member is no witness": {2, []Member{witness, silent, restored}, false, false},
		"nor is it known to archive":    {2, []Member{witness, witness, silent}, true, false},
	} {
		f := Facts{N: len(c.members), T: c.t, Members: c.members}
		if got := f.Witnessed(); got != c.witnessed {
			t.Errorf("%s: witnessed: got %v, want %v", name, got, c.witnessed)
		}
		if got := recordsCover(f); (len(got) == 0) != c.covered {
			t.Errorf("%s: got the obstacles %v, want it covered: %v", name, got, c.covered)
		}
	}
}

func TestUncoveredEpochNamesTheMissingBackup(t *testing.T) {
	witness := Member{Witness: true, Covers: true, Archives: true}
	got := recordsCover(Facts{N: 3, T: 2, Members: []Member{witness, witness, {Name: "n3"}}})
	if len(got) != 1 || !strings.HasSuffix(got[0].Reason, "confirmed on n3") {
		t.Errorf("got %v, want one obstacle that names the backup of n3", got)
	}
}
