package backupdir

import (
	"slices"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// This file delays the purge of an archive that was needed, and remembers the purges.

const (
	// maxPurgeDelay is how long an archive outlasts a need, unless backup.keep is shorter. A need
	// may end before the objects are safe, as when an operator resumes ahead of the next pass.
	maxPurgeDelay = 7 * 24 * time.Hour
	// removedFor is how long tae-backup-ship keeps a file that the node has deleted.
	removedFor = 7 * 24 * time.Hour
)

// A purgedEpoch is an archive that the node has purged lately. Its dates serve alerts only.
type purgedEpoch struct {
	Epoch    uint16    `json:"epoch"`
	Archived time.Time `json:"archived"`
	Purged   time.Time `json:"purged"`
}

// noteNeeds marks the archives that are needed, and dates the end of each need. A destruction
// can be undone only while its archive exists. A recall counts, since a restart ends it.
func (w *Writer) noteNeeds(keyset protocol.KeysetID, r *record, now moment) {
	for i := range r.Files {
		f := &r.Files[i]
		if f.State != admin.FileArchived {
			continue
		}
		needed := w.needed(keyset, *f)
		if f.Needed && !needed {
			f.NeedEnded = now
		}
		f.Needed = needed
	}
}

func (w *Writer) needed(keyset protocol.KeysetID, f file) bool {
	return f.State == admin.FileArchived && (w.cfg.Source.Needed(keyset, f.Epoch) || w.cfg.Source.Recalled(keyset, f.Epoch))
}

// saveNeeds stores the needs alone, for a pass that could not use the directory. Callers hold turn.
func (w *Writer) saveNeeds(keyset protocol.KeysetID) error {
	r := w.records[keyset].clone()
	w.noteNeeds(keyset, &r, w.now())
	return w.saveRecord(keyset, r)
}

// delay returns for how long the last need still keeps an archive, at least.
func (w *Writer) delay(f file, now moment) time.Duration {
	full := min(time.Duration(w.cfg.Settings.Keep), maxPurgeDelay)
	switch {
	case f.Needed:
		return full
	case f.NeedEnded.Date.IsZero():
		return 0
	}
	return max(0, full-now.since(f.NeedEnded))
}

// forgetOldPurges drops the purges that no alert of any member can still concern.
func (w *Writer) forgetOldPurges(r *record, now moment) {
	limit := max(time.Duration(w.cfg.Settings.Keep), removedFor)
	r.Purges = slices.DeleteFunc(r.Purges, func(p purgedEpoch) bool { return now.Date.Sub(p.Purged) > limit })
}

// Purged reports whether this member has deleted its last file of an epoch. shippedUntil is
// when shipped copies begin to drop that file, or zero if that has passed or is unknown.
func (w *Writer) Purged(keyset protocol.KeysetID, epoch uint16) (shippedUntil time.Time, purged bool) {
	now := w.now()
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.records[keyset]
	kept := slices.ContainsFunc(r.Files, func(f file) bool { return f.Epoch == epoch && f.State != admin.FilePurged })
	if kept || !r.Member {
		return time.Time{}, false
	}
	for _, p := range r.Purges {
		if end := p.Purged.Add(removedFor); p.Epoch == epoch && end.After(now.Date) {
			return end.Truncate(time.Second), true
		}
	}
	return time.Time{}, slices.ContainsFunc(r.Deleted, func(d [2]uint16) bool { return d[0] == epoch })
}

// RecentPurges returns the date on which each lately purged epoch of a keyset had been archived.
func (w *Writer) RecentPurges(keyset protocol.KeysetID) map[uint16]time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	dates := map[uint16]time.Time{}
	for _, p := range w.records[keyset].Purges {
		dates[p.Epoch] = p.Archived
	}
	return dates
}
