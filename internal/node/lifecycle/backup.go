package lifecycle

import (
	"slices"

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

// ForBackup returns one attempt for each epoch that a backup must contain, ascending. A crash
// may have left two generations of it. outdated are those among them whose shares are older
// than the active epoch's, which makes the backup incomplete.
func ForBackup(v View) (keep, outdated []*Attempt) {
	complete := slices.DeleteFunc(slices.Clone(v.Attempts), func(a *Attempt) bool { return NotForBackup(a) != "" })
	for _, a := range complete {
		switch {
		case uncommitted(a, complete):
		case len(keep) > 0 && keep[len(keep)-1].Epoch == a.Epoch:
			keep[len(keep)-1] = a
		default:
			keep = append(keep, a)
		}
	}
	for _, a := range keep {
		newer := func(o *Attempt) bool { return !o.Cert.BornRetired() && o.Terms.Generation > a.Terms.Generation }
		if a.Terms.Suite == protocol.SuiteTAE3 && slices.ContainsFunc(keep, newer) {
			outdated = append(outdated, a)
		}
	}
	return keep, outdated
}

// uncommitted reports whether a is a retired epoch of a joint reshare that the node has not
// switched to. The backup then needs the previous generation, which fits the active epoch.
func uncommitted(a *Attempt, complete []*Attempt) (replaces bool) {
	if a.Cert.JointEpochs() == nil {
		return false
	}
	made := AttemptOf(a.Cert)
	for _, other := range complete {
		t := other.Terms
		later := t.Version > a.Terms.Version || t.Epoch > made.Epoch || t.Attempt >= made.Attempt // rival attempts share a version
		switch {
		case t.Version >= a.Terms.Version && t.Epoch >= made.Epoch && later:
			return false
		case t.Epoch == a.Epoch && a.Cert.After(t):
			replaces = true
		}
	}
	return replaces
}
