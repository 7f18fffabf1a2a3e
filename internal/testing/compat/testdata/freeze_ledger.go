package ledger

import (
	"testing"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/protocol"
)

// TestFreeze gives the node in the current directory the false counts that a faulty member could
// cause up to 0.15.0. Their sum is too high for one record of an allowance.
func TestFreeze(t *testing.T) {
	dir, err := disk.OS(".")
	if err != nil {
		t.Fatal(err)
	}
	l := Open(dir)

	var counts []entry
	for object := range l.objects {
		for client := range byte(3) {
			counts = append(counts, entry{ledgerAtLeast, object, protocol.ClientKey{client}, ledgerMost})
		}
	}
	if len(counts) == 0 {
		t.Fatal("the node has counted no decryption")
	}
	if err := l.merge(counts); err != nil {
		t.Fatal(err)
	}
}
