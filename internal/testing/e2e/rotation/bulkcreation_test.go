//go:build system

package rotation

import (
	"fmt"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/protocol"
)

// createManyKeysets creates k0, k1 and so on with the default modes, in a cluster without
// keysets. It uses the admin sockets, and runs many ceremonies at once.
func createManyKeysets(t testing.TB, c *devcluster.Cluster, count, threshold int) {
	const batch = 25
	dirs := c.NodeDirs()
	for made := 0; made < count; {
		for end := min(made+batch, count); made < end; made++ {
			_, err := admin.CreateKeyset(t.Context(), dirs[0], admin.NewKeyset{Name: fmt.Sprint("k", made), Suite: protocol.SuiteTAE1,
				Threshold: threshold, Modes: []string{"sealed", "layered"}, Layers: protocol.MaxLayers})
			e2e.OrFatal(t, err)
		}
		awaitKeysetCount(t, dirs, made)
	}
}

func awaitKeysetCount(t testing.TB, dirs []string, count int) {
	for deadline := time.Now().Add(time.Minute); acceptPending(t, dirs) < count*len(dirs); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %d keysets", count)
		}
	}
}

func acceptPending(t testing.TB, dirs []string) (served int) {
	for _, dir := range dirs {
		s, err := admin.Status(t.Context(), dir)
		e2e.OrFatal(t, err)
		for _, k := range s.Keysets {
			if k.Serving {
				served++
			} else if admin.Pending(k) {
				_, err := admin.AcceptKeyset(t.Context(), dir, k.Name, "", false)
				e2e.OrFatal(t, err)
			}
		}
	}
	return served
}
