package operator

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tae/tae/internal/node/backupdir"
)

func TestSumUpBackupHidesNoFault(t *testing.T) {
	results := []backupdir.Verified{{Keyset: "orders", Epoch: 1}}
	for i := range 23 {
		name := fmt.Sprint("tenant-", 10+i)
		results = append(results, backupdir.Verified{Keyset: name, Epoch: 1}, backupdir.Verified{Keyset: name, Epoch: 2})
	}
	results[1].Error = "damaged"
	results[4].NotServed = "outdated"

	rest, lines := SumUpBackup(results)
	want := []string{"21 keysets (tenant-12, tenant-13, tenant-14, ...) with 42 epochs: ok"}
	if !slices.Equal(rest, results[:5]) || !slices.Equal(lines, want) {
		t.Errorf("got %v and %q", rest, lines)
	}
}
