//go:build system

package keysets

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/taetest"
)

// n1 proposes epoch 2, n3 stalls, and the operators abort. After a refresh, n1 proposes epoch 2
// again. n3 then shows the first proposal, which every member was sent. The others must not blame n1.
func TestGameReplayedProposal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
		base := c.CertificateAt(t, 1, "default")
		rotate := func() (epoch, attempt uint16) {
			c.Stop(3)
			k, err := c.Node(1).Rotate("default")
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			return k.Epoch, k.Attempt
		}

		first := base.Terms
		first.Epoch, first.Attempt = rotate()
		old := keygen.ProposeNext(&first, base, 1, c.Nodes[1].Key) // Ed25519 gives the bytes that n1 sent
		if _, err := c.Node(1).Abort("default"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)

		c.Start(3)
		time.Sleep(time.Minute)
		c.Reshare("default", 2, 1, 2, 3)
		time.Sleep(time.Minute)
		if epoch, attempt := rotate(); epoch != first.Epoch || attempt != first.Attempt {
			t.Fatalf("the second proposal is for epoch %d, attempt %d", epoch, attempt)
		}

		c.SendStatement(t, 3, old, 1, 2)
		for i := 1; i <= 2; i++ {
			states := c.StatesOf(i, "default")
			if !slices.Contains(states, "waiting for commitments") {
				t.Errorf("n%d does not go on with the second attempt: %q", i, states)
			}
		}
	})
}
