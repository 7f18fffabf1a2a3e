package backupdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// This file decides which files of a keyset are written, listed and deleted. Callers hold turn.

var errBehind = errors.New("its backup is left unchanged")

// sync brings the files of a keyset up to date: epoch files, then the list that names them,
// then the deletion of what it no longer names. If erasing is set, that attempt's file is
// written again and listed as archived.
func (w *Writer) sync(keyset protocol.KeysetID, erasing *keygen.ID) error {
	v, confirmed := w.cfg.Source.View(keyset)
	r, now := w.records[keyset].clone(), w.now()
	last := v.NewestOrTombstone()
	if len(r.Files) == 0 && last == nil {
		return nil
	}
	if why := behind(keyset, r, v, confirmed); why != "" {
		return fmt.Errorf("keyset %s: %s, so %w", nameOr(r.Name, keyset), why, errBehind)
	}
	r.Name = last.Terms.Name
	held := heldEpochs(v)
	if erasing != nil && (held[erasing.Epoch] == nil || held[erasing.Epoch].ID != *erasing) {
		return fmt.Errorf("the keys of epoch %d have just changed; try again", erasing.Epoch)
	}
	var failed error
	for epoch, a := range held {
		if f := r.file(a.ID); f.Recipients != w.to.id || f.Damaged || erasing != nil && erasing.Epoch == epoch {
			if failed = w.writeEpoch(f, a, v.Newest.Cert); failed != nil {
				break
			}
		}
	}
	if failed != nil { // but purge what was ordered: the disk may be full
		return errors.Join(failed, w.deletePurged(keyset, w.records[keyset].clone()))
	}
	if erasing != nil {
		delete(held, erasing.Epoch)
	}
	for i, f := range r.Files {
		r.Files[i].enter(stateOf(f, v, held, erasing, r.Files[i+1:]), now)
	}
	for _, f := range r.Files {
		if due, limited := w.remaining(f, now); limited && due <= 0 && !w.cfg.Source.Recalled(keyset, f.Epoch) {
			r.purge(f, now)
		}
	}
	err := w.syncList(keyset, &r, v)
	return errors.Join(err, w.deletePurged(keyset, r))
}

func nameOr(name string, keyset protocol.KeysetID) string {
	if name == "" {
		return keyset.String()
	}
	return name
}

// behind returns why the node may know less about a keyset than its backup does, or "". A
// node that has lost files, or was restored from an older copy, must not list or delete anything.
func behind(keyset protocol.KeysetID, r record, v lifecycle.View, confirmed bool) string {
	last := v.NewestOrTombstone()
	switch {
	case last == nil, v.Lost():
		return "this node lacks its keys (`tae-node keyset repair` fetches them)"
	case !confirmed:
		return "the other members have not confirmed this node's state"
	case slices.ContainsFunc(r.Files, func(f file) bool { return lifecycle.Later(f.id(keyset), last.Terms) }):
		return "the backup has newer keys than this node (`tae-node keyset repair` fetches them)"
	}
	return ""
}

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

// stateOf returns the state that a file must enter. later are the files after it.
func stateOf(f file, v lifecycle.View, held map[uint16]*lifecycle.Attempt, erasing *keygen.ID, later []file) admin.FileState {
	ofEpoch := func(id keygen.ID) bool { return id.Epoch == f.Epoch }
	ownOr := func(attempt uint16, s admin.FileState) admin.FileState {
		if f.Attempt != attempt {
			return admin.FileSuperseded
		}
		return s
	}
	switch a := held[f.Epoch]; {
	case a != nil:
		return ownOr(a.Attempt, admin.FileLive)
	case v.Deleted(), f.State == admin.FilePurged:
		return admin.FilePurged
	case erasing != nil && ofEpoch(*erasing):
		return ownOr(erasing.Attempt, admin.FileArchived)
	case f.State != admin.FileLive:
		return f.State
	case len(later) > 0 && later[0].Epoch == f.Epoch && later[0].State != admin.FileSuperseded:
		return admin.FileSuperseded
	case slices.ContainsFunc(v.Attempts, func(a *lifecycle.Attempt) bool { return ofEpoch(a.ID) && a.Phase == keygen.Destroyed }):
		return admin.FileArchived
	case v.Left() && reshared(v.Newest.Cert, f.Epoch):
		return admin.FileSuperseded
	case !v.Left() && slices.ContainsFunc(v.Damaged, ofEpoch):
		return admin.FileLive // the backup is needed now
	}
	return admin.FileArchived
}

// reshared reports whether the members of cert have taken over an epoch.
func reshared(cert *protocol.Certificate, epoch uint16) bool {
	replaced := cert.Replacement != nil && slices.ContainsFunc(cert.Replacement.Live, func(e protocol.LiveEpoch) bool { return e.Epoch == epoch })
	return replaced || epoch == cert.Epoch || slices.Contains(cert.JointEpochs(), epoch)
}

// remaining returns the time until a file is deleted, if that is limited.
func (w *Writer) remaining(f file, now moment) (due time.Duration, limited bool) {
	switch keep := time.Duration(w.cfg.Settings.Keep); {
	case f.State == admin.FileSuperseded:
		return w.cfg.Overlap - now.since(f.Since), true
	case f.State == admin.FileArchived && keep > 0:
		return keep - now.since(f.Since), true
	}
	return 0, false
}

// purge marks a file for deletion. All generations share one key, so an archived epoch takes
// its earlier ones along.
func (r *record) purge(f file, now moment) {
	for i, other := range r.Files {
		if other.Epoch == f.Epoch && (other.Attempt == f.Attempt || f.State == admin.FileArchived) {
			r.Files[i].enter(admin.FilePurged, now)
		}
	}
}

func (w *Writer) writeEpoch(f *file, a *lifecycle.Attempt, active *protocol.Certificate) error {
	state, entry, err := w.cfg.Source.Export(a.ID)
	if err != nil {
		return err
	}
	defer state.Wipe()
	if !a.Cert.BornRetired() {
		active = nil
	}
	f.Recipients, f.Damaged = w.to.id, false
	f.Sum, err = w.write(epochName(a.ID), encodeEpoch(w.cfg.Key, w.cfg.Wall(), state, entry, active))
	return err
}

// syncList writes the list if it has changed.
func (w *Writer) syncList(keyset protocol.KeysetID, r *record, v lifecycle.View) error {
	l := List{ID: keyset.String(), Name: r.Name, Disabled: w.cfg.Source.Disabled(keyset), Deleted: v.Deleted(), Epochs: []ListedEpoch{}}
	for _, f := range r.Files {
		e, a := ListedEpoch{Epoch: f.Epoch, Attempt: f.Attempt}, v.Find(f.id(keyset))
		switch {
		case f.State == admin.FileArchived:
			e.State = Archived
		case f.State != admin.FileLive:
			continue
		case a == v.Newest:
			e.State = Active
		case a == nil || a.Closed: // a damaged file's flag is unknown
			e.State, e.Hold = Closed, w.cfg.Source.Hold(keyset, f.Epoch)
		default:
			e.State, e.Hold = Retired, w.cfg.Source.Hold(keyset, f.Epoch)
		}
		if a != nil {
			e.Statements = make([]byte, len(a.DestroyedBy)) // enough to see a change
		}
		l.Epochs = append(l.Epochs, e)
	}
	text, _ := json.Marshal(l) // strings and numbers only
	listed := sum(text, []byte(w.to.id))
	if listed == r.Listed {
		return nil
	}
	for i, e := range l.Epochs {
		if len(e.Statements) > 0 {
			l.Epochs[i].Statements = keygen.AppendStatements(nil, w.cfg.Source.DestroyStatements(keygen.ID{Keyset: keyset, Epoch: e.Epoch, Attempt: e.Attempt}))
		}
	}
	// The date keeps the numbers ascending if the record was lost.
	l.Sequence = max(r.Sequence+1, uint64(max(0, w.cfg.Wall().UnixMilli())))
	written, err := w.write(listName(keyset), l.encode(w.cfg.Key, w.cfg.Wall()))
	if err == nil {
		r.Sequence, r.Listed, r.ListSum = l.Sequence, listed, written
	}
	return err
}

// deletePurged stores a record, and deletes the files that it marks.
func (w *Writer) deletePurged(keyset protocol.KeysetID, r record) error {
	err := w.saveRecord(keyset, r)
	r.Files = slices.DeleteFunc(r.Files, func(f file) bool {
		if err != nil || f.State != admin.FilePurged {
			return false
		}
		if err = w.remove(epochName(f.id(keyset))); err == nil {
			w.cfg.OnDelete("backup-deleted", r.Name, int(f.Epoch))
		}
		return err == nil
	})
	if err != nil {
		return err
	}
	return w.saveRecord(keyset, r)
}
