//go:build system

package retirement

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/rotation/inventory"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// forgetStores takes away all that the reports so far have told the nodes about these stores.
func (c *retiring) forgetStores(names ...string) {
	for _, i := range c.all {
		for _, name := range names {
			c.must(c.keeper(i).ForgetStore("default", admin.StoreName{Name: name}))
		}
	}
}

// An old dump is restored after its epoch was destroyed, and all nodes restart.
func TestGameNeededArchive(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		c.eraseEverywhere()
		c.report(withStore(2, storereport.Store{Verdict: storereport.NotExamined, NotExamined: 1, Details: storereport.Details{Found: []uint16{1}}}))
		if control {
			c.forgetStores("disk")
		}
		c.offline(func(int) {})
		time.Sleep(archiveKeep + time.Minute)
		return !c.recallable()
	})
}

// The store is in no inventory, so only its reader shows that the epoch is needed.
func TestRefusedReadDelaysThePurge(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		if c.Opens(c.t, c.object) {
			c.t.Fatal("an object of a destroyed epoch decrypts")
		}
		time.Sleep(archiveKeep + time.Minute)
		for _, i := range c.all {
			c.wantFiles(i, "1 archived", "2 live")
		}
		c.must(c.keeper(1).Resume("default"))
		time.Sleep(archiveKeep + time.Minute)
		c.wantFiles(1, "2 live")
	})
}

var (
	foundEpochOne = storereport.Store{Verdict: storereport.LeftBehind, LeftBehind: 1, Details: storereport.Details{Epochs: []uint16{1}}}
	cleanStore    = storereport.Store{Verdict: storereport.Clean, Current: 1}
)

// After backup.keep, the operators resume before they have rotated the reader's store.
func TestGameNeedEndsEarly(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		c.eraseEverywhere()
		c.Opens(c.t, c.object)
		time.Sleep(archiveKeep + time.Minute)
		for _, i := range c.all {
			c.must(c.keeper(i).Resume("default"))
			if control {
				c.must(c.backupsOf(i).Purge("default", 1))
			}
		}
		time.Sleep(time.Minute)
		return !c.recallable()
	})
}

// n1 restarts during the delay, and n2 has no backup disk while it is needed. At n3, a recall is
// the last need, and a crash ends it.
func TestPurgeDelayOutlastsRestarts(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		unmounted := c.backupDisk(2).mount(disk.NewSim())
		c.report(withStore(2, foundEpochOne))
		time.Sleep(archiveKeep + time.Minute)
		c.recall(3)
		c.report(withStore(2, cleanStore))
		ended := time.Now()
		time.Sleep(4 * time.Minute)
		c.backupDisk(2).mount(unmounted)
		for _, i := range []int{1, 3} {
			c.crash(i)
			c.Start(i)
		}
		time.Sleep(backupPass)
		for i, want := range map[int]time.Duration{1: archiveKeep, 2: archiveKeep, 3: archiveKeep + 4*time.Minute} {
			s := c.backupsOf(i).Status(nil)
			// A crash loses up to a minute of running time.
			if len(s.Needed) > 0 || len(s.Delayed) != 1 || (s.Delayed[0].Until.Sub(ended)-want).Abs() > time.Minute+backupPass {
				c.t.Errorf("n%d: got %+v and %+v, want only a delay of %v", i, s.Needed, s.Delayed, want)
			}
		}
		time.Sleep(time.Until(ended.Add(archiveKeep - time.Minute)))
		for _, i := range c.all {
			c.wantFiles(i, "1 archived", "2 live")
		}
		time.Sleep(8 * time.Minute)
		for _, i := range c.all {
			c.wantFiles(i, "2 live")
		}
	})
}

func TestPurgeDelayIsAtMostSevenDays(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.setKeep(8 * 24 * time.Hour)
		c.eraseEverywhere()
		c.report(withStore(2, foundEpochOne))
		time.Sleep(backupPass)
		c.report(withStore(2, cleanStore))
		time.Sleep(backupPass)
		if f := c.writer(1).Files()[0]; f.Delayed || time.Until(f.Until).Round(time.Hour) != 8*24*time.Hour {
			c.t.Errorf("got %+v, want the end of backup.keep", f)
		}
	})
}

func TestPurgedEpochInAStore(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		want := func(node, alerts, notes int) {
			c.t.Helper()
			_, metrics := scenarios.OpsOf(c.t, c.Cluster, node)("/metrics")
			purged := c.backupsOf(node).Status(nil).Purged
			if got := strings.Count(metrics, `tae_purged_epochs_needed{keyset="default"} 1`); got != alerts || len(purged) != notes {
				c.t.Fatalf("n%d: got %d alerts and %+v, want %d and %d epochs", node, got, purged, alerts, notes)
			}
		}
		restart := func() {
			c.offline(func(int) {})
			time.Sleep(backupPass)
		}
		c.eraseEverywhere()
		c.must(c.backupsOf(1).Purge("default", 1))
		c.must(c.backupsOf(2).Purge("default", 1))
		want(1, 0, 0)
		c.report(withStore(2, foundEpochOne))
		restart()
		want(1, 1, 1)
		want(3, 0, 0) // it still has the archive

		c.must(c.keeper(1).Acknowledge("default", admin.Precautions{Losses: c.backupsOf(1).Losses("default")}))
		restart()
		c.report(withStore(2, foundEpochOne))
		want(1, 0, 1)
		want(2, 1, 1)

		c.report(withStore(2, cleanStore))
		want(1, 0, 0)
		c.report(withStore(2, foundEpochOne)) // another dump
		want(1, 1, 1)

		c.SetClock(1, 7*24*time.Hour-time.Hour)
		want(1, 1, 1)
		c.SetClock(1, 7*24*time.Hour)
		time.Sleep(backupPass)
		want(1, 0, 1)

		c.must(c.keeper(2).Delete(c.t.Context(), "default", admin.Erasure{Now: true}))
		want(2, 0, 0)
	}, taetest.WithMetrics())
}

func TestNeededArchiveIsShown(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		want := func(needed, delayed int, text string) {
			c.t.Helper()
			_, metrics := scenarios.OpsOf(c.t, c.Cluster, 1)("/metrics")
			for name, value := range map[string]int{"tae_archived_epochs_needed": needed, "tae_purges_delayed": delayed} {
				if got := strings.Count(metrics, name+`{keyset="default"} 1`); got != value {
					c.t.Errorf("%s: got %d, want %d", name, got, value)
				}
			}
			var got string
			for _, a := range c.backupsOf(1).Status(nil).Needed {
				got += a.Need.String()
			}
			if got != text {
				c.t.Errorf("got %q, want %q", got, text)
			}
		}
		const found = `a pass found its objects in store "disk" of app`
		c.report(withStore(2, foundEpochOne))
		want(0, 0, "") // the epoch is only retired
		c.eraseEverywhere()
		want(1, 0, found)
		time.Sleep(archiveKeep + time.Minute)
		want(1, 1, found)

		c.wantProblems(1)
		c.must(c.backupsOf(2).Purge("default", 1))
		c.wantFiles(2, "2 live")
		c.wantProblems(1, admin.BackupLostHolder)

		c.report(withStore(2, storereport.Store{Verdict: storereport.NotExamined, Current: 1, NotExamined: 1}))
		want(0, 1, `app reports store "disk" as not examined`)
		c.wantFiles(1, "1 archived", "2 live")
		c.report(withStore(2, cleanStore))
		want(0, 0, "")
		time.Sleep(archiveKeep + time.Minute)
		c.wantFiles(1, "2 live")
	}, taetest.WithMetrics())
}

// Disks, two of them clones, are unmounted and mounted, old dumps are restored to them, and nodes
// crash, while epochs are destroyed and purged unattended. No node loses an epoch that a disk had
// at a pass. In the control the nodes forget each report that names one.
func TestArchiveScenario(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("files have places only on Linux")
	}
	scenarios.SkipIfShort(t)
	t.Parallel()
	reporter := scenarios.WithState(func(s *clusterstate.State) { s.Rotation.Reporters = []string{"rotator"} })
	for _, control := range []bool{false, true} {
		events := map[string]int{}
		for seed := range max(*retireSeeds, 2) {
			retiringTest(t, 3, func(c *retiring) {
				newDiskScenario(c, rand.New(rand.NewPCG(seed, 0)), events).play(control)
			}, withBackups, unattended, reporter, taetest.WithClient("rotator", taetest.Rights{Rotate: true}), taetest.WithSeed(seed))
		}
		t.Logf("control %v: %v", control, events)
		if lost := events["lost on a mounted disk"]; control && lost == 0 || !control && lost+events["lost on an unmounted disk"] > 0 {
			t.Errorf("control %v: %v", control, events)
		}
		for _, event := range []string{"unmount", "restore", "purge", "purge beside a delayed one"} {
			if !control && events[event] == 0 {
				t.Errorf("the seeds have no %s", event)
			}
		}
	}
}

type diskScenario struct {
	*retiring
	rng    *rand.Rand
	events map[string]int
	inv    inventory.Inventory
	dumps  [][]byte        // an object of each epoch
	away   map[string]bool // the unmounted stores, by path
}

func newDiskScenario(c *retiring, rng *rand.Rand, events map[string]int) *diskScenario {
	s := &diskScenario{retiring: c, rng: rng, events: events, dumps: [][]byte{c.object}, away: map[string]bool{}}
	s.inv.Keyset = "default"
	c.confirmBackups()
	for _, name := range []string{"original", "clone", "other"} {
		dir := filepath.Join(c.t.TempDir(), name)
		c.must(os.Mkdir(dir, 0o700))
		for _, file := range []string{"k", "m", "p", "r", "t", "v"} {
			s.write(dir, file, c.object)
		}
		s.inv.Stores = append(s.inv.Stores, inventory.Store{Name: name, Path: dir, Writers: []string{"billing"}})
	}
	return s
}

func (s *diskScenario) write(dir, name string, content []byte) {
	s.must(os.WriteFile(filepath.Join(dir, name), content, 0o600))
}

func (s *diskScenario) seal() []byte {
	return scenarios.MustSeal(s.t, s.Client("billing").Keyset("default"))
}

func (s *diskScenario) play(control bool) {
	s.pass()
	for range 40 {
		s.act()
		named := s.pass()
		if control {
			s.forgetStores(named...)
		}
		s.wait()
	}
	for _, store := range s.inv.Stores { // nothing is kept for good without a reason
		s.mount(store.Path)
		s.removeDumps(store.Path)
	}
	for range 6 {
		s.pass()
		s.wait()
	}
	if got := s.epochsAt(1); !control && len(got) != 1 {
		s.t.Errorf("n1 still has epochs %v: %v, %v", got, s.backupsOf(1).Status(nil).Needed, s.review(1).Left)
	}
}

func (s *diskScenario) act() {
	dir := s.inv.Stores[s.rng.IntN(len(s.inv.Stores))].Path
	switch action := s.rng.IntN(12); {
	case action < 3:
		s.dumps = append(s.dumps, s.seal())
		s.Rotate("default")
	case action == 3 && !s.away[dir]:
		s.events["unmount"]++
		s.must(os.Rename(dir, dir+".disk"))
		s.must(os.Mkdir(dir, 0o700))
		s.write(dir, "tonight", s.seal()) // its writer goes on
		s.away[dir] = true
	case action < 7:
		for _, store := range s.inv.Stores {
			s.mount(store.Path)
		}
	case action < 9 && !s.away[dir]:
		kept := s.epochsAt(1)
		if oldest := kept[0]; int(oldest) <= len(s.dumps) {
			s.events["restore"]++
			s.write(dir, fmt.Sprintf("dump%c", 'k'+oldest), s.dumps[oldest-1])
		}
	case action == 9:
		s.removeDumps(dir)
	case action == 10:
		i := 1 + s.rng.IntN(s.N)
		s.crash(i)
		s.Start(i)
		time.Sleep(10 * time.Second)
	}
}

func (s *diskScenario) mount(dir string) {
	if s.away[dir] {
		s.must(os.RemoveAll(dir))
		s.must(os.Rename(dir+".disk", dir))
		s.away[dir] = false
	}
}

func (s *diskScenario) removeDumps(dir string) {
	dumps, _ := filepath.Glob(filepath.Join(dir, "dump*"))
	for _, file := range dumps {
		s.must(os.Remove(file))
	}
}

// pass returns the stores in which it found old epochs.
func (s *diskScenario) pass() (named []string) {
	rotator := s.Client("rotator")
	summary, err := s.inv.Run(s.t.Context(), rotator, inventory.Options{})
	s.must(err)
	for i, store := range s.inv.Stores {
		o := &summary.Stores[i]
		if store.Name != "other" && !s.away[store.Path] { // real clones take a loop device
			o.Place = strings.Repeat("c", 2*storereport.PlaceSize)
		}
		if len(o.OldEpochs(uint16(summary.Epoch))) > 0 {
			named = append(named, store.Name)
		}
	}
	s.must(summary.Send(s.t.Context(), rotator))
	return named
}

// wait lets a quarter of backup.keep pass, and counts the epochs that nodes lose meanwhile.
func (s *diskScenario) wait() {
	before := map[int][]uint16{}
	for _, i := range s.all {
		before[i] = s.epochsAt(i)
	}
	time.Sleep(archiveKeep/4 + time.Minute)
	for _, i := range s.all {
		after := s.epochsAt(i)
		for _, epoch := range before[i] {
			if !slices.Contains(after, epoch) {
				s.countPurge(i, epoch)
			}
		}
	}
}

func (s *diskScenario) countPurge(node int, epoch uint16) {
	s.events["purge"]++
	if slices.ContainsFunc(s.backupsOf(node).Status(nil).Needed, func(a admin.NeededArchive) bool { return a.PurgeDelayed }) {
		s.events["purge beside a delayed one"]++
	}
	for _, store := range s.inv.Stores {
		if s.holds(store.Path, epoch) {
			s.events["lost on a mounted disk"]++
		}
		if s.holds(store.Path+".disk", epoch) {
			s.events["lost on an unmounted disk"]++
		}
	}
}

func (s *diskScenario) holds(dir string, epoch uint16) bool {
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	return slices.ContainsFunc(files, func(file string) bool {
		object, err := os.ReadFile(file)
		s.must(err)
		var h protocol.Header
		_, err = h.Parse(object)
		s.must(err)
		return h.Epoch == epoch
	})
}

// epochsAt returns the live and archived epochs of a node, in ascending order.
func (s *diskScenario) epochsAt(node int) (epochs []uint16) {
	for _, f := range s.writer(node).Files() {
		epochs = append(epochs, f.Epoch)
	}
	return epochs
}
