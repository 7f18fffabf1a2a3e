package keysets_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// Rotations are proposed one after another, and all wait for a member that is out of reach.
// The messages for one keyset do not grow with the number of the others.
func TestRotationsCostLinearWork(t *testing.T) {
	testtier.Slow(t)
	messages := func(keysets int) (calls int) {
		synctest.Test(t, func(t *testing.T) {
			c := taetest.NewCluster(t, 3, 2, taetest.WithoutKeyset(), taetest.WithMinEpochAge(0))
			for i := range keysets {
				c.Create(fmt.Sprint("k", i))
			}
			c.Network.Partition([]int{1, 2}, []int{3})
			before := c.Network.Counts().Calls
			for i := range keysets {
				if _, err := c.Node(1).Rotate(fmt.Sprint("k", i)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * time.Millisecond)
			}
			c.Network.Heal()
			for i := range keysets {
				for member := 1; member <= 3; member++ {
					if err := c.AwaitEpoch(member, fmt.Sprint("k", i), 2, time.Minute); err != nil {
						t.Fatal(err)
					}
				}
			}
			calls = int(c.Network.Counts().Calls - before)
		})
		return calls
	}
	// Pauses double, so a longer wait adds a few polls.
	few, many := messages(3), messages(30)
	t.Log(few, many)
	if many > 13*few {
		t.Errorf("%d messages for 30 keysets, %d for 3", many, few)
	}
}

func TestRotationRebuildsOneKeyset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 2, 2, taetest.WithoutKeyset(), taetest.WithMinEpochAge(0))
		c.Create("orders")
		c.Create("users")
		m := node.ControlOf(c.Node(1)).Keysets
		served := func() map[string]*protocol.ServedKeyset {
			byName := map[string]*protocol.ServedKeyset{}
			for _, k := range m.Snapshot() {
				byName[k.Name] = m.Server().Keyset(k.Keyset)
			}
			return byName
		}
		before := served()
		c.Rotate("orders")
		after := served()
		if after["users"] == nil || after["users"] != before["users"] {
			t.Error("the other keyset was rebuilt")
		}
		if old, now := before["orders"].Active.Certificate.Epoch, after["orders"].Active.Certificate.Epoch; old != 1 || now != 2 {
			t.Errorf("the earlier server has epoch %d, the present one %d", old, now)
		}
	})
}
