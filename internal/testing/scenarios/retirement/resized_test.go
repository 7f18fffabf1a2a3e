//go:build system

package retirement

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/setup"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/taetest"
)

// Epoch 1 was archived at 2 of 3, and the keyset is then shared 3 of 4.
func TestEpochFromBeforeResize(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		c.Reshare("default", 3, 1, 2, 3, 4)
		time.Sleep(backupPass)

		c.wantUnreadable(c.Client("app").Keyset("default"), "backup restore --rehearsal --keyset default --epoch 1")
		if _, err := c.recallFrom(1, 1, "app"); err == nil || !strings.Contains(err.Error(), "separate cluster") {
			c.t.Errorf("recall: got %v, want a refusal that names the separate cluster", err)
		}

		old := keygen.ID{Keyset: c.id, Epoch: 1, Attempt: 1}
		plan, err := setup.PlanRehearsalLike(c.shipped(1), old)
		c.must(err)
		if !slices.Equal(plan.Epochs, []keygen.ID{old}) || len(plan.LeftOut) != 1 || !strings.Contains(plan.LeftOut[0], "--rehearsal --keyset default --epoch 2") {
			c.t.Fatalf("got %+v, want epoch 1 served, and the flags for epoch 2", plan)
		}
	}, taetest.WithTAE3())
}
