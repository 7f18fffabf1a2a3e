package devcluster

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/testing/must"
)

// The benchmarks make their clusters with this package too.
func TestSealsAreCheapOnlyOnRequest(t *testing.T) {
	for cheap, want := range map[bool]uint32{false: store.DefaultSealCost.MemoryKiB, true: 64} {
		c := &Cluster{o: Options{Dir: t.TempDir(), CheapSeals: cheap}}
		_, err := c.makeNode(1, config.Backup{})
		must.Succeed(t, err)
		seal, err := os.ReadFile(filepath.Join(c.dir(1), "seal.tae"))
		must.Succeed(t, err)

		const memoryAt = 9 // after the magic, the version and the passes
		if got := binary.BigEndian.Uint32(seal[memoryAt:]); got != want {
			t.Errorf("CheapSeals %v: got %d KiB, want %d", cheap, got, want)
		}
	}
}
