package keysets

import (
	"slices"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// The index dates an epoch from when this node got it. For a new member, after a repair and after the loss of
// the index, the epoch may be much older. A mark says so, and only whyNotRoutineEpoch reads it: an
// earlier date would also hasten closing and destruction. If a mark is lost, the next epoch waits for
// min_epoch_age or the operator, so no failure here stops the node.

// loadUndated reads the marks that still count, and removes the others.
func (tb *table) loadUndated() {
	var epochs []store.Undated
	for _, keyset := range tb.keysets() {
		for _, epoch := range tb.view(keyset).PossiblyActive() {
			epochs = append(epochs, store.Undated{Keyset: keyset, Epoch: epoch})
		}
	}

	marked, err := store.LoadUndated(tb.sealer.FS(), epochs)
	if err != nil {
		tb.log.Warn("cannot read or remove the marks of epochs of unknown age", zap.Error(err))
	}
	for _, u := range marked {
		tb.undated[u.Keyset] = append(tb.undated[u.Keyset], u.Epoch)
	}
}

func (tb *table) isUndated(id keygen.ID) bool {
	return slices.Contains(tb.undated[id.Keyset], id.Epoch)
}

// markUndated precedes the write of the epoch's file or index entry, so that no crash leaves those without the mark.
func (tb *table) markUndated(cert *protocol.Certificate) {
	id := keygen.IDOf(&cert.Terms)
	newest := tb.view(id.Keyset).Newest
	retired := newest != nil && newest.Epoch > id.Epoch
	if retired || cert.Replacement != nil || tb.isUndated(id) { // min_epoch_age does not apply after a replacement
		return
	}

	if err := (store.Undated{Keyset: id.Keyset, Epoch: id.Epoch}).Mark(tb.sealer.FS()); err != nil {
		tb.log.Warn("cannot record that the epoch's age is unknown", zapKeyset(id), zap.Error(err))
		return
	}
	tb.undated[id.Keyset] = append(tb.undated[id.Keyset], id.Epoch)
}

// pruneUndated removes a keyset's marks of epochs that can no longer be the base of a next one.
func (tb *table) pruneUndated(keyset protocol.KeysetID) {
	marked := tb.undated[keyset]
	if len(marked) == 0 {
		return
	}

	delete(tb.undated, keyset)
	needed := tb.view(keyset).PossiblyActive()
	for _, epoch := range marked {
		if slices.Contains(needed, epoch) {
			tb.undated[keyset] = append(tb.undated[keyset], epoch)
		} else if err := (store.Undated{Keyset: keyset, Epoch: epoch}).Unmark(tb.sealer.FS()); err != nil {
			tb.log.Warn("cannot remove the mark of an epoch of unknown age; the next start does", zap.Stringer("keyset", keyset), zap.Error(err))
		}
	}
}
