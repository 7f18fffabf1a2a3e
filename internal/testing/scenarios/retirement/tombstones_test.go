//go:build system

package retirement

import (
	"errors"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/tombstones"
	"github.com/tae/tae/internal/testing/scenarios"
)

// The second restore has only the node file to go by.
func TestGameDeletedNameOutlivesRestores(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.must(c.keeper(1).Delete(c.t.Context(), "default", admin.Erasure{Now: true}))
		for restores := 1; restores <= 2; restores++ {
			time.Sleep(2 * time.Minute)
			c.install(1, c.shipped(1), nil)
			c.Start(1)
			if _, err := c.Node(1).Create(scenarios.NewKeyset("default")); !errors.Is(err, admin.ErrNameTaken) {
				c.t.Errorf("after %d restores: got %v", restores, err)
			}
		}
		c.Stop(1)
		c.must(c.Disk(1).Remove(tombstones.File))
		c.Start(1)
		if _, err := c.Node(1).Create(scenarios.NewKeyset("default")); err != nil {
			c.t.Errorf("control, without the record: %v", err)
		}
	})
}
