package lifecycle

import (
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// NotForBackup returns why an attempt cannot be part of a backup, or "".
func NotForBackup(a *Attempt) string {
	switch {
	case a.Phase == keygen.Complete && a.DestroyedByThreshold():
		return "its members have destroyed it"
	case a.Phase == keygen.Complete:
		return ""
	case a.Phase == keygen.Destroyed || a.Phase == keygen.Left:
		return "this node holds none of its keys: " + a.Phase.String()
	}
	return "it is not complete: " + a.Phase.String()
}

// ForBackup returns one attempt for each epoch that a backup must contain, ascending. outdated
// are those among them whose shares do not fit the active epoch's, which makes the backup
// incomplete.
func ForBackup(v View) (keep, outdated []*Attempt) {
	for _, e := range held(v) {
		if NotForBackup(e.Attempt) != "" {
			continue
		}
		keep = append(keep, e.Attempt)
		if e.Reason == OtherGeneration && e.Terms.Suite == protocol.SuiteTAE3 && !v.Left() {
			outdated = append(outdated, e.Attempt)
		}
	}
	return keep, outdated
}
