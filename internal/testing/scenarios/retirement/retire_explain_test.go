//go:build system

package retirement

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/admin"
)

// What postpones a destruction must also be listed as an obstacle.
func TestUsageNamesAMemberWithAFullDisk(t *testing.T) {
	retiringTest(t, 4, func(c *retiring) {
		c.schedule()
		c.Disk(3).Break(syscall.ENOSPC)
		c.report(cleanReport("app", "billing"))
		c.wantHolders(3*destroyWait+time.Minute, 4)
		c.wantState(1, admin.DestructionOverdue, "cannot store")
		u, err := c.keeper(1).AskUsage(c.t.Context(), "default")
		c.must(err)
		for _, o := range u.Obstacles {
			if strings.Contains(o.Reason, "cannot store") {
				return
			}
		}
		c.t.Fatalf("the destruction is %v, but the obstacles are %v", c.destruction(1), u.Obstacles)
	})
}
