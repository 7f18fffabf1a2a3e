package retire

import (
	"slices"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// datePending sets PendingSince in the new reasons why waits have not begun. It is only for display.
func (k *Keeper) datePending(reasons map[target]unstarted) {
	for t, why := range reasons {
		if why.State != admin.DestructionPending {
			continue
		}
		switch before, known := k.schedules.whyUnscheduled(t); {
		case !known: // the epoch was just retired, or this node has just started
			why.PendingSince = k.lastClean(t.keyset)
		case before.State == admin.DestructionPending:
			why.PendingSince = before.PendingSince
		default:
			why.PendingSince = k.now().wall
		}
		reasons[t] = why
	}
}

// lastClean returns when the oldest of the reporters' passes began, if each is remembered to have found
// all its stores clean. Otherwise it returns zero. Unlike the reports, that survives a restart.
func (k *Keeper) lastClean(keyset protocol.KeysetID) (oldest time.Time) {
	reporters := k.cfg.Rotation.Reporters
	var heard []string
	for _, s := range k.evidence.of(keyset).Stores {
		if s.Missing || !slices.Contains(reporters, s.Reporter) {
			continue
		}
		if s.Verdict != storereport.Clean {
			return time.Time{}
		}
		if oldest.IsZero() || s.Began.Before(oldest) {
			oldest = s.Began
		}
		heard = append(heard, s.Reporter)
	}

	if len(without(reporters, heard)) > 0 {
		return time.Time{}
	}
	return oldest
}
