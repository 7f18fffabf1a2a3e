package keysets

import (
	"io/fs"
	"testing"

	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// An epoch stays closed under a new attempt, also if the file in which it was closed is lost.
func TestIsClosedAgreesWithTheIndex(t *testing.T) {
	held, lost, open := keygen.ID{Epoch: 1, Attempt: 1}, keygen.ID{Epoch: 2, Attempt: 1}, keygen.ID{Epoch: 3, Attempt: 1}
	tb := newTable(Config{})
	tb.index = store.Index{held: {Closed: true}, lost: {Closed: true}, open: {}}
	tb.byKeyset[held.Keyset] = map[keygen.ID]*ceremony{held: {}, open: {}}
	tb.markDamaged(lost, fs.ErrNotExist)
	for _, keyset := range []protocol.KeysetID{held.Keyset, {1}} {
		for epoch := range uint16(5) {
			id := keygen.ID{Keyset: keyset, Epoch: epoch, Attempt: 2}
			if got, want := tb.isClosed(id), tb.index.IsClosed(id); got != want {
				t.Errorf("%v: got %v, want %v", id, got, want)
			}
		}
	}
}
