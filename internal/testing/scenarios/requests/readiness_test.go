//go:build system

package requests

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

// The last status of a node that has returned still says that it is down.
func TestRestartsInTurnLeaveNodeReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithMetrics())
		get := scenarios.OpsOf(t, c, 1)
		c.Stop(2)
		c.Stop(3)
		time.Sleep(11 * time.Second)
		c.Start(2)
		if code, body := get("/readyz"); code != 200 {
			t.Errorf("with a quorum: %d %s", code, body)
		}

		c.Stop(2)
		time.Sleep(11 * time.Second)
		first, _ := get("/readyz")
		began := time.Now()
		if second, _ := get("/readyz"); first != 503 || second != 503 || time.Since(began) > 0 {
			t.Errorf("without a quorum: got %d, and %d after %v; want 503, and then the same at once", first, second, time.Since(began))
		}
	})
}

// A reshare keeps the epoch's age, but outdates the other members' statuses.
func TestRefreshLosesNoQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithMetrics(), taetest.WithTAE3())
		scenarios.OpsOf(t, c, 1)
		time.Sleep(61 * time.Second)
		c.Reshare("default", 2, 1, 2, 3)
		if problems := c.Node(1).Problems(); len(problems) > 0 {
			t.Error(problems)
		}
	})
}
