package keysets

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// The index is written whole, so a large one is written once for many changes. Only what the next
// start or repair does again may wait: listing a file, and removing one without keys of its own.
// The index itself exists by then, since it was small once.

// maxAgeDrift is by how much a crash may add to the age of a new epoch; see redate.
const maxAgeDrift = time.Minute

// indexLag is how far the disk is behind table.index.
type indexLag struct {
	pause  func(entries int) time.Duration // how long a change may wait
	due    time.Time                       // zero if none waits
	copies []keygen.ID                     // files to remove once the stored index no longer lists them
}

// postpone reports whether the index is so large that Run writes it later.
func (tb *table) postpone() bool {
	pause := tb.lag.pause(len(tb.index))
	if pause > 0 && tb.lag.due.IsZero() {
		tb.lag.due = time.Now().Add(pause)
	}
	return pause > 0
}

// saveIndex writes the index after a change of one entry, now unless mayWait is set.
func (tb *table) saveIndex(id keygen.ID, mayWait bool) {
	if mayWait && tb.postpone() {
		return
	}
	if err := tb.index.Save(tb.sealer); err != nil {
		tb.log.Error("cannot store the index", zapKeyset(id), zap.String("error", err.Error()))
	}
}

// redate dates the entries of all unfinished attempts at existing keysets to now. After a crash, such
// a date may stand for that of the completion, so it must be recent when that write is put off.
func (tb *table) redate() {
	for id, c := range tb.attempts {
		if entry, listed := tb.index[id]; listed && c.attempt.Phase() < keygen.Complete && c.attempt.Base() != nil {
			entry.Since = tb.wall().Unix()
			tb.index[id] = entry
		}
	}
}

// hasNoKeysOfItsOwn reports whether an action removes a file that is missing, or a tae1 file that was
// aborted unsigned or whose keys are stored under a later certificate.
func (tb *table) hasNoKeysOfItsOwn(action lifecycle.Action) bool {
	switch action.Op {
	case lifecycle.OpDiscard:
		_, err := tb.sealer.FS().ReadFile(store.FileOf(action.ID))
		return errors.Is(err, fs.ErrNotExist)
	case lifecycle.OpRemove:
		v := tb.view(action.ID.Keyset)
		old := v.Find(action.ID)
		_, stored := v.Successor(old)
		copied := stored && action.Reason == lifecycle.Superseded
		return old.Terms.Suite == protocol.SuiteTAE1 && (copied || old.Unsigned())
	}
	return false
}

// finishRemovals precedes every other erasure in a keyset, so that no copy outlives the keys. Callers hold mu.
func (m *Manager) finishRemovals(keyset protocol.KeysetID) error {
	if !slices.ContainsFunc(m.table.lag.copies, func(id keygen.ID) bool { return id.Keyset == keyset }) {
		return nil
	}
	return m.flushIndex()
}

// flushIndex writes what was put off. Callers hold mu.
func (m *Manager) flushIndex() error {
	tb := m.table
	if tb.lag.due.IsZero() {
		return nil
	}
	tb.lag.due = time.Now().Add(maxPoll) // for the next try
	if err := tb.index.Save(tb.sealer); err != nil {
		return err
	}
	if len(tb.lag.copies) > 0 {
		defer m.keysErased()
	}
	for ; len(tb.lag.copies) > 0; tb.lag.copies = tb.lag.copies[1:] {
		if err := tb.sealer.FS().Remove(store.FileOf(tb.lag.copies[0])); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	tb.lag.due = time.Time{}
	return nil
}

// flushIndexIfDue is Run's part in that.
func (m *Manager) flushIndexIfDue(stopping bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !stopping && time.Now().Before(m.table.lag.due) {
		return
	}
	if err := m.flushIndex(); err != nil {
		m.logOnce("cannot store the index", keygen.ID{}, err)
	}
}
