package admin

import (
	"strings"
	"testing"
)

func TestBackupProblemsAdviseNoCopyOfExposedKeys(t *testing.T) {
	for name, c := range map[string]struct {
		exposure Exposure
		advised  bool
	}{
		"a blocked member": {Exposure{Blocked: true, Step: StepReplace}, false},
		"epochs are live":  {Exposure{Keysets: []KeysetExposure{{Name: "orders", Stage: StageHeld, Unfinished: true}}}, false},
		"all are archived": {Exposure{Blocked: true, Keysets: []KeysetExposure{{Name: "orders", Stage: StageArchived}}}, true},
	} {
		unsaved := BackupProblem{Kind: BackupUnsaved, Remedy: "run `tae-node share backup`"}
		s := NodeStatus{Backup: &BackupStatus{Problems: []BackupProblem{unsaved}}, Exposures: []Exposure{c.exposure}}
		if remedy := s.BackupProblems()[0].Remedy; strings.Contains(remedy, "share backup") != c.advised {
			t.Errorf("%s: got the remedy %q", name, remedy)
		}
	}
}
