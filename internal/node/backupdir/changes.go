package backupdir

import (
	"slices"
	"weak"

	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
)

// This file lets a pass leave out the keysets that have not changed. After each listing of the
// directory, a pass still takes all.

// A fact is what sync learns from the Source and the clock about a keyset, or about one of its files.
type fact struct {
	served                    weak.Pointer[protocol.ServedKeyset] // weak, since it has keys that may be destroyed
	disabled, needed, expired bool
	hold                      string
	wait                      store.Wait
}

// facts returns those of a keyset. Callers hold turn.
func (w *Writer) facts(keyset protocol.KeysetID, now moment) []fact {
	s := w.cfg.Source
	facts := []fact{{served: weak.Make(s.Served(keyset)), disabled: s.Disabled(keyset), wait: s.Wait(keyset, 0)}}
	for _, f := range w.records[keyset].Files {
		facts = append(facts, fact{needed: w.needed(keyset, f), expired: w.expired(keyset, f, now), hold: s.Hold(keyset, f.Epoch), wait: s.Wait(keyset, f.Epoch)})
	}
	return facts
}

// changed returns the keysets that may need a sync.
func (w *Writer) changed() []protocol.KeysetID {
	all, now := w.keysets(), w.now()
	var changed []protocol.KeysetID
	err := w.inTurn(func() error {
		changed = slices.DeleteFunc(slices.Clone(all), func(keyset protocol.KeysetID) bool { return slices.Equal(w.synced[keyset], w.facts(keyset, now)) })
		return nil
	})
	if err != nil {
		return all
	}
	return changed
}

// syncAndNote is sync for a pass. Callers hold turn.
func (w *Writer) syncAndNote(keyset protocol.KeysetID) error {
	w.synced[keyset] = w.facts(keyset, w.now()) // first, so that no later change is missed
	err := w.sync(keyset, nil)
	unserved := w.cfg.Source.Served(keyset) == nil && len(w.records[keyset].Files) > 0 // no fact would show its deletion
	if err != nil || unserved {
		delete(w.synced, keyset)
	}
	return err
}
