package backupdir

import (
	"errors"
	"slices"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// This file decides which epoch files are listed, and when they are deleted. What the node lacks
// is never a reason for a deletion: that is what its backup is for.

var errBehind = errors.New("its backup is left unchanged")

// behind returns why the node may know less about a keyset than its backup does, or "". A
// node that has lost files, or was restored from an older copy, must not list or delete anything.
func (r *record) behind(keyset protocol.KeysetID, v lifecycle.View, confirmed bool) string {
	last := v.NewestOrTombstone()
	switch {
	case v.Newest == nil && !r.Member && r.Sequence > 0:
		return "" // a former member, of whom nothing but files is left
	case last == nil, v.Lost():
		return "this node lacks its keys (`tae-node keyset repair` fetches them)"
	case !confirmed:
		return "the other members have not confirmed this node's state"
	case slices.ContainsFunc(r.Files, func(f file) bool { return lifecycle.Later(f.id(keyset), last.Terms) }):
		return "the backup has newer keys than this node (`tae-node keyset repair` fetches them)"
	}
	return ""
}

// lostOnBothSides reports whether the node has no keys of a keyset, and its newest file here is lost too.
func (r *record) lostOnBothSides(v lifecycle.View) bool {
	hasKeys := v.Newest != nil || v.Lost() || len(lifecycle.Epochs(v)) > 0
	return !hasKeys && len(r.Files) > 0 && r.Files[len(r.Files)-1].Damaged
}

// giveUp marks all files of a deleted keyset for deletion. The node can never catch up with the one that is lost.
func (r *record) giveUp(v lifecycle.View, now moment) {
	r.Member = v.Deleted()
	for i := range r.Files {
		r.Files[i].enter(admin.FilePurged, now)
	}
}

// deleted reports whether the node has destroyed the active epoch. A view with only destroyed
// epochs is no proof: a former member can have that too.
func (r *record) deleted(v lifecycle.View) bool { return r.Member && v.Deleted() }

// heldEpochs returns the attempts that hold the keys of the present generation, by epoch.
func heldEpochs(v lifecycle.View) map[uint16]*lifecycle.Attempt {
	held := map[uint16]*lifecycle.Attempt{}
	for _, e := range lifecycle.Epochs(v) {
		if e.Live() || e.Reason == lifecycle.DestroyedByPeer {
			held[e.Epoch] = e.Attempt
		}
	}
	return held
}

// assignStates gives at most one file of each epoch a state in which it is listed.
func (r *record) assignStates(v lifecycle.View, held map[uint16]*lifecycle.Attempt, erasing *keygen.ID, now moment) {
	for rest := r.Files; len(rest) > 0; {
		count := 1
		for count < len(rest) && rest[count].Epoch == rest[0].Epoch {
			count++
		}
		files := rest[:count]
		attempt, state := current(files, v, held, erasing)
		for i, f := range files {
			switch {
			case r.deleted(v):
				files[i].enter(admin.FilePurged, now)
			case f.Attempt == attempt:
				files[i].enter(state, now)
			case f.State == admin.FilePurged, f.State == admin.FileUnknown && f.Attempt > attempt:
			default:
				files[i].enter(admin.FileSuperseded, now)
			}
		}
		rest = rest[count:]
	}
}

// current returns which of an epoch's files counts, or 0, and its state.
func current(files []file, v lifecycle.View, held map[uint16]*lifecycle.Attempt, erasing *keygen.ID) (attempt uint16, state admin.FileState) {
	epoch := files[0].Epoch
	switch a := held[epoch]; {
	case erasing != nil && erasing.Epoch == epoch:
		return erasing.Attempt, admin.FileArchived
	case a != nil:
		return a.Attempt, admin.FileLive
	}
	destroyed := func(attempt uint16) bool {
		return slices.ContainsFunc(v.Attempts, func(a *lifecycle.Attempt) bool {
			return a.Epoch == epoch && a.Attempt == attempt && a.Phase == keygen.Destroyed
		})
	}
	// The file of the attempt that was destroyed; else the one that was listed; else the latest.
	var best file
	for _, f := range files {
		switch {
		case f.State == admin.FileSuperseded, f.State == admin.FilePurged:
		case destroyed(f.Attempt):
			return f.Attempt, admin.FileArchived
		case f.State != admin.FileUnknown, best.State == "", best.State == admin.FileUnknown:
			best = f
		}
	}
	switch {
	case best.State == admin.FileArchived:
	case v.TakenOver(epoch):
		return best.Attempt, admin.FileSuperseded
	case v.Active() != nil && slices.ContainsFunc(v.Damaged, func(id keygen.ID) bool { return id.Epoch == epoch }):
		return best.Attempt, admin.FileLive // the backup is needed now
	}
	return best.Attempt, admin.FileArchived
}

// remaining returns the time until a file is deleted, if that is limited.
func (w *Writer) remaining(f file, now moment) (due time.Duration, limited bool) {
	switch keep := time.Duration(w.cfg.Settings.Keep); {
	case f.State == admin.FileSuperseded:
		return w.cfg.Overlap - now.since(f.Since), true
	case f.State == admin.FileArchived && keep > 0:
		return max(keep-now.since(f.Since), w.delay(f, now)), true
	}
	return 0, false
}

// purge marks a file for deletion. All generations share one key, so an archived epoch takes
// its other ones along.
func (r *record) purge(f file, now moment) {
	for i, other := range r.Files {
		if other.Epoch == f.Epoch && (other.Attempt == f.Attempt || f.State == admin.FileArchived) {
			if other.State == admin.FileArchived {
				r.Purges = append(r.Purges, purgedEpoch{Epoch: f.Epoch, Archived: other.Since.Date, Purged: now.Date})
			}
			r.Files[i].enter(admin.FilePurged, now)
		}
	}
}
