package keysets_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

// A keyset that is unfinished in a copy may since have been completed and destroyed. If the node marked
// the copy as its own, it would trust that keyset after its next start.
func TestCopyWithAnUnfinishedKeysetStaysUnmarked(t *testing.T) {
	for _, unfinished := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 3, 2, taetest.WithoutKeyset())
			for i := range 7 { // which are not doubted, whether the node examines them before or after
				c.Create(tenant(i))
			}
			c.Network.Partition([]int{1}, []int{2, 3})
			if unfinished {
				must(t, c.Propose("new"))
			}
			c.Swap(1, c.StoppedCopy(1))
			for i := range 7 {
				_, err := c.Node(1).Serve(tenant(i))
				must(t, err)
			}
			time.Sleep(10 * time.Second)
			if isCopy, err := store.Restored(sealerOf(t, c.Disk(1))); err != nil || isCopy != unfinished {
				t.Errorf("unfinished keyset: %v; the directory counts as a copy: %v, %v", unfinished, isCopy, err)
			}
		})
	}
}
