//go:build system

package retirement

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

var retireSeeds = flag.Uint64("retire-seeds", 0, "seeds of TestRetirementScenario; default 4, in the long tier 40")

// Nodes crash, are restored and have their clocks set during a wait. No node erases early, after
// a read or against a report, and all erase once the faults stop and the operators schedule again.
func TestRetirementScenario(t *testing.T) {
	t.Parallel()
	events := map[string]int{}
	for seed := range max(*retireSeeds, testtier.Pick[uint64](t, 4, 40)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			opts := []taetest.Option{taetest.WithSeed(seed)}
			if seed&2 != 0 {
				opts = append(opts, unattended, scenarios.WithState(func(s *clusterstate.State) {
					s.Rotation.CloseAfter = new(config.Duration(seed & 4 * uint64(destroyWait) / 8))
				}))
			}
			retiringTest(t, 3+int(seed&1), func(c *retiring) { c.playFaults(rand.New(rand.NewPCG(seed, 0)), events) }, opts...)
		})
	}
	t.Log(events)
}

func (c *retiring) playFaults(rng *rand.Rand, events map[string]int) {
	// Only one node is ever restored: a read is forgotten if all who saw it are rolled back.
	restored, begun, read, doubted := 1+rng.IntN(c.N), time.Now(), false, false
	backups := []*disk.Sim{c.StoppedCopy(restored)}
	if c.Rotation.DestroyAfter == 0 {
		c.schedule()
	}
	c.report(cleanReport("billing"))
	for step := 0; step < 20 && c.holders() == c.N; step++ {
		i := 1 + rng.IntN(c.N)
		switch action := rng.IntN(16); {
		case action < 4:
			events["crash"]++
			c.Disk(i).CrashAfter(1 + rng.IntN(12))
			time.Sleep(time.Duration(rng.IntN(70)) * time.Second)
			c.Stop(i)
			c.Swap(i, c.Disk(i).Restart(rng.Uint64()))
		case action < 7:
			events["clock jump"]++
			c.SetClock(i, time.Duration(rng.IntN(8)-1)*destroyWait)
		case action == 7:
			backups = append(backups, c.StoppedCopy(restored))
		case action == 8:
			events["restore"]++
			c.Swap(restored, backups[rng.IntN(len(backups))].Copy())
		case action == 9:
			events["read"]++
			closed := c.Rotation.OpenFor() == 0 || c.closedEverywhere()
			c.With(func() { c.Opens(c.t, c.object) }, i, 1+i%c.N)
			read = read || closed // until then it only delays the wait
		case action == 10: // two nodes hear of a store that no later report has
			events["unclean store"]++
			all := c.all
			c.all, doubted = []int{i, 1 + i%c.N}, true
			left := storereport.Store{Verdict: storereport.LeftBehind, LeftBehind: 1}
			if step%2 == 0 { // as a newer client reports it
				left.Details = storereport.Details{Place: strings.Repeat("0", 2*storereport.PlaceSize), Total: 1, Epochs: []uint16{1}}
			}
			c.report(withStore(2, left))
			c.all = all
		default:
			c.report(cleanReport("billing"))
		}
		if c.holders() < c.N && (read || doubted || time.Since(begun) < destroyWait) {
			c.t.Fatalf("keys erased after %v; read: %v, unclean store: %v", time.Since(begun), read, doubted)
		}
	}
	if c.holders() < c.N {
		events["erased under faults"]++
	} else if read && !c.survives() {
		c.t.Fatal("the object is lost")
	}
	if c.schedule(); doubted {
		c.wantHolders(destroyWait+2*time.Minute, c.N)
		for range 2 { // a clock that was set back costs one report
			c.report(withStore(2, storereport.Store{Verdict: storereport.Clean, Current: 1}))
		}
	}
	c.wantHolders(destroyWait+2*time.Minute, 0)
}

// closedEverywhere reports whether every node has a wait or a hold.
func (c *retiring) closedEverywhere() bool {
	return !slices.ContainsFunc(c.all, func(i int) bool {
		d := c.destruction(i)
		return d == nil || d.WaitSeconds == 0 && d.State != admin.DestructionHeld
	})
}
