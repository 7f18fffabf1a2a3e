//go:build system

package retirement

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/retire"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

func (c *retiring) evidenceFile() string { return retire.EvidenceDir + "/" + c.id.String() }

// withStore returns a report on a clean store and on the one that has the object.
func withStore(epoch uint16, s storereport.Store) storereport.Report {
	r := cleanReport("billing")
	s.Name, s.Steady = "disk", true
	r.Epoch, r.Stores = epoch, append(r.Stores, s)
	return r
}

// Later reports are clean, and all nodes restart in between. The control forgets the first one.
func TestGameEvidenceStands(t *testing.T) {
	t.Parallel()
	clean := storereport.Store{Verdict: storereport.Clean, Current: 1}
	for _, reports := range [][2]storereport.Report{
		{withStore(2, storereport.Store{Verdict: storereport.LeftBehind, LeftBehind: 1}), cleanReport("billing")},
		{withStore(1, clean), cleanReport("billing")},
		{withStore(1, storereport.Store{Verdict: storereport.Clean, Current: 20}), withStore(2, clean)},
		{withStore(2, storereport.Store{Verdict: storereport.NotExamined, Current: 1, NotExamined: 1, Hidden: 1}), withStore(2, clean)},
	} {
		lossGame(t, 3, func(c *retiring, control bool) {
			c.report(reports[0])
			c.offline(func(i int) {
				if control {
					c.must(c.Disk(i).Remove(c.evidenceFile()))
				}
			})
			c.cycle(reports[1])
		}, unattended)
	}
}

// Only one node heard of the store, and the other two could end the epoch without it.
func TestGameDistantEvidence(t *testing.T) {
	t.Parallel()
	doubt := regexp.MustCompile(`"doubt":`)
	lossGame(t, 3, func(c *retiring, control bool) {
		c.all = []int{3}
		c.report(withStore(2, storereport.Store{Verdict: storereport.Failed}))
		if c.all = []int{1, 2, 3}; control {
			c.forgeUsage(3, func(response []byte) []byte { return doubt.ReplaceAll(response, []byte(`"other":`)) })
		}
		c.schedule()
		time.Sleep(2 * destroyWait)
	})
}

func TestEvidenceIsAnswered(t *testing.T) {
	t.Parallel()
	left := withStore(2, storereport.Store{Verdict: storereport.LeftBehind, LeftBehind: 1})
	for _, answer := range []func(c *retiring){
		func(c *retiring) { c.report(withStore(2, storereport.Store{Verdict: storereport.Clean, Current: 1})) },
		func(c *retiring) {
			for _, i := range c.all {
				c.must(c.keeper(i).ForgetStore("default", admin.StoreName{Name: "disk"}))
			}
		},
		(*retiring).scheduleDeletion,
	} {
		retiringTest(t, 3, func(c *retiring) {
			c.report(left)
			c.schedule()
			c.wantHolders(destroyWait+time.Minute, 3)
			c.wantState(2, admin.DestructionPostponed, `app reports store "disk" as left behind`)
			answer(c)
			c.wantHolders(destroyWait+time.Minute, 0)
		})
	}
}

func TestDamagedEvidencePostpones(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		c.report(cleanReport("billing"))
		c.crash(3)
		c.must(c.Disk(3).WriteFileAtomic(c.evidenceFile(), []byte("damaged"), 0o600))
		c.Swap(3, c.Disk(3))
		c.cycle(cleanReport("billing"))
		c.wantState(1, admin.DestructionPostponed, "at n3, the remembered stores are lost")
		c.must(c.keeper(3).ForgetStore("default", admin.StoreName{Name: "(damaged record)"}))
		c.cycle(cleanReport("billing"))
		c.wantHolders(0, 0)
	}, unattended)
}

// The nodes never saw who wrote the object, but they saw who rotated it.
func TestRotatorIsAWriter(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		store := new(client.MemoryStore)
		store.Put("object", c.object)
		for r, err := range c.Client("archive").Keyset("default").Rotate(c.t.Context(), store, client.RotateOptions{}) {
			c.must(errors.Join(err, r.Err))
		}
		c.Rotate("default")
		r := cleanReport("billing")
		r.Epoch = 3
		c.cycle(r)
		if d := c.Node(1).List()[1].Destruction; c.holders() != 0 || d == nil || !strings.Contains(d.Reason, "unaccounted for in the inventory: archive") {
			c.t.Errorf("%d holders of epoch 1; epoch 2: %v", c.holders(), d)
		}
	}, unattended, taetest.WithClient("archive", taetest.Rights{Rotate: true}))
}

// A worker's rotations stay covered when later reports name no worker, and after a restart.
func TestQueueWorkerIsCovered(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		worker, store := c.Client("worker"), new(client.MemoryStore)
		store.Put("object", c.object)
		for r, err := range worker.Keyset("default").Rotate(c.t.Context(), store, client.RotateOptions{}) {
			c.must(errors.Join(err, r.Err))
		}
		r := cleanReport("billing")
		r.Workers = []string{fmt.Sprintf("%x", worker.PublicKey())}
		c.report(r)
		c.offline(func(int) {})
		c.Rotate("default")
		r.Epoch, r.Workers = 3, nil
		c.cycle(r)
		if k := c.Node(1).List()[1]; k.Serving {
			c.t.Errorf("epoch 2: %v", k.Destruction)
		}
	}, unattended, taetest.WithClient("worker", taetest.Rights{Rotate: true}))
}

// The object is locked in epoch 1. Epoch 2 is erased either way; the control's report lacks epoch 1.
func TestGameListedEpochs(t *testing.T) {
	t.Parallel()
	lossGame(t, 3, func(c *retiring, control bool) {
		c.Rotate("default")
		c.Rotate("default")
		locked := storereport.Store{Verdict: storereport.LeftBehind, LeftBehind: 2, Details: storereport.Details{Epochs: []uint16{1, 3}}}
		if control {
			locked.Epochs = []uint16{3}
		}
		c.cycle(withStore(4, locked))
		if list := c.Node(1).List(); list[1].Serving || !list[2].Serving {
			c.t.Errorf("epoch 2: %v; epoch 3: %v", list[1].Destruction, list[2].Destruction)
		}
	}, unattended)
}

// A transient client that also writes to a store may be reading from a forgotten one.
func TestTransientWriterStillStops(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		r := cleanReport("billing", "app")
		r.Transient = []string{"app"}
		c.report(r)
		c.Destroy(c.t, 1, c.all...)
		c.Opens(c.t, c.object)
		if reads := c.Node(1).List()[1].ErasedReads; len(reads) != 1 || reads[0].New == 0 {
			c.t.Errorf("got %v, want a new read", reads)
		}
	}, unattended)
}

// A read of epoch 2 shows that a store is missing from the inventory. It has the object too.
func TestGameReadStopsOtherEpochs(t *testing.T) {
	t.Parallel()
	for _, erased := range []bool{false, true} {
		lossGame(t, 3, func(c *retiring, control bool) {
			second := scenarios.MustSeal(c.t, c.Client("billing").Keyset("default"))
			c.Rotate("default")
			r := cleanReport("billing")
			r.Epoch = 3
			if c.report(r); erased {
				c.Destroy(c.t, 2, c.all...)
			}
			c.Opens(c.t, second)
			time.Sleep(time.Minute)
			c.offline(func(int) {})
			for i := 1; control && i <= 3; i++ {
				c.must(c.keeper(i).Resume("default"))
			}
			if erased { // which stops nothing a second time
				c.Opens(c.t, second)
			}
			c.cycle(r)
		}, unattended)
	}
}

func TestReadsOfErasedEpochs(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		c.Destroy(c.t, 1, c.all...)
		reads := func() []admin.ErasedRead { return c.Node(1).List()[1].ErasedReads }
		if _, err := c.Client("billing").Keyset("default").Decrypt(c.t.Context(), c.object, nil); err == nil || reads() != nil {
			c.t.Fatalf("a client that may not decrypt: %v, %v", err, reads())
		}
		c.Opens(c.t, c.object)
		if r := reads(); len(r) != 1 || r[0].Epoch != 1 || r[0].Client != "app" || r[0].New == 0 {
			c.t.Fatal(r)
		}
		none := `tae_erased_epoch_reads{keyset="default"} 0`
		get := scenarios.OpsOf(c.t, c.Cluster, 1)
		_, before := get("/metrics")
		c.must(c.keeper(1).Resume("default"))
		if _, after := get("/metrics"); strings.Contains(before, none) || !strings.Contains(after, none) {
			c.t.Error("the metric does not follow the reads and their acknowledgement")
		}
	}, taetest.WithMetrics())
}

// Messages wait in a queue, which no inventory covers, for just under close_after. The control
// closes epochs at once, and refuses them.
func TestQueueSeesNoOutage(t *testing.T) {
	t.Parallel()
	const cycles, delay = 5, destroyWait/2 - 10*time.Second
	for _, control := range []bool{false, true} {
		retiringTest(t, 3, func(c *retiring) {
			r, refused := cleanReport("billing"), 0
			for ; r.Epoch < 2+cycles; r.Epoch++ {
				if r.Epoch > 2 {
					c.object = scenarios.MustSeal(c.t, c.Client("billing").Keyset("default"))
					c.Rotate("default")
				}
				for range 2 { // the second read is late by the retirement, but not by the first
					due := time.Now().Add(delay)
					c.report(r)
					if time.Sleep(time.Until(due)); !c.Opens(c.t, c.object) {
						refused++
					}
				}
				time.Sleep(destroyWait / 2)
				c.cycle(r)
			}
			live := slices.DeleteFunc(c.Node(1).List(), func(k admin.KeysetInfo) bool { return !k.Serving })
			if control != (refused > 0) || !control && len(live) != 1 {
				c.t.Errorf("control %v: %d reads refused, %d epochs live", control, refused, len(live))
			}
		}, unattended, scenarios.WithState(func(s *clusterstate.State) {
			if !control {
				s.Rotation.CloseAfter = nil
			}
		}))
	}
}

// Somebody keeps rotating a copy out of the epoch, so its wait never ends.
func TestEndlessWaitOutlivesItsLimit(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		time.Sleep(10 * destroyWait)
		c.schedule()
		for i := 1; i <= 4; i++ {
			time.Sleep(destroyWait - 20*time.Second)
			c.MoveAll(c.t, [][]byte{c.object})
			list := c.Node(1).List()
			if l := admin.Lifetimes(&list[1], list); len(l) != 1 || (l[0].Age > l[0].Limit) != (i == 4) {
				c.t.Errorf("after %d restarts: %+v", i, l)
			}
		}
		c.SetClock(1, -100*destroyWait)
		_, metrics := scenarios.OpsOf(c.t, c.Cluster, 1)("/metrics")
		for _, want := range []string{`tae_active_epoch_age_seconds{keyset="default"} -`, `tae_rotation_period_seconds{keyset="default"} 3600`} {
			if !strings.Contains(metrics, want) {
				c.t.Error("no metric", want)
			}
		}
	}, taetest.WithMetrics(), scenarios.WithState(func(s *clusterstate.State) { s.Rotation.Period = config.Duration(time.Hour) }))
}
