package taetest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/testing/testtier"
)

var retireSeeds = flag.Uint64("retire-seeds", 0, "seeds of TestRetirementScenario; default 4, in the long tier 40")

// Nodes crash, are restored and have their clocks set during a wait. No node erases early or
// after a read, and all erase once the faults stop and the operators schedule again.
func TestRetirementScenario(t *testing.T) {
	t.Parallel()
	events := map[string]int{}
	for seed := range max(*retireSeeds, testtier.Pick[uint64](t, 4, 40)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			opts := []Option{WithSeed(seed)}
			if seed&2 != 0 {
				opts = append(opts, unattended)
			}
			retiringTest(t, 3+int(seed&1), func(c *retiring) { c.playFaults(rand.New(rand.NewPCG(seed, 0)), events) }, opts...)
		})
	}
	t.Log(events)
}

func (c *retiring) playFaults(rng *rand.Rand, events map[string]int) {
	// Only one node is ever restored: a read is forgotten if all who saw it are rolled back.
	restored, begun, read := 1+rng.IntN(c.n), time.Now(), false
	backups := []*disk.Sim{c.stoppedCopy(restored)}
	if c.rotation.DestroyAfter == 0 {
		c.schedule()
	}
	c.report(cleanReport("billing"))
	for step := 0; step < 20 && c.holders() == c.n; step++ {
		i := 1 + rng.IntN(c.n)
		switch action := rng.IntN(16); {
		case action < 4:
			events["crash"]++
			c.Disk(i).CrashAfter(1 + rng.IntN(12))
			time.Sleep(time.Duration(rng.IntN(70)) * time.Second)
			c.Stop(i)
			c.swap(i, c.Disk(i).Restart(rng.Uint64()))
		case action < 7:
			events["clock jump"]++
			c.SetClock(i, time.Duration(rng.IntN(8)-1)*destroyWait)
		case action == 7:
			backups = append(backups, c.stoppedCopy(restored))
		case action == 8:
			events["restore"]++
			c.swap(restored, backups[rng.IntN(len(backups))].Copy())
		case action == 9:
			events["read"]++
			c.with(func() { c.opens(c.t, c.object) }, i, 1+i%c.n)
			read = true
		default:
			c.report(cleanReport("billing"))
		}
		if c.holders() < c.n && (read || time.Since(begun) < destroyWait) {
			c.t.Fatalf("keys erased after %v; read: %v", time.Since(begun), read)
		}
	}
	if c.holders() < c.n {
		events["erased under faults"]++
	} else if read && !c.survives() {
		c.t.Fatal("the object is lost")
	}
	c.schedule()
	c.wantHolders(destroyWait+2*time.Minute, 0)
}
