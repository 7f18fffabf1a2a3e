package keysets_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/former"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/taetest"
)

const epochAge = 48 * time.Hour

func managerOf(c *scenarios.Cluster, i int) *keysets.Manager {
	return node.ControlOf(c.Node(i)).Keysets
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func sealerOf(t *testing.T, d *disk.Sim) *store.Sealer {
	t.Helper()
	s, err := store.OpenSealer(d, secret.Copy(clusterstate.Passphrase))
	must(t, err)
	return s
}

func crash(t *testing.T, c *scenarios.Cluster, i int) {
	t.Helper()
	c.Disk(i).CrashAfter(1)
	c.Stop(i)
	c.ReplaceDisk(i, c.Disk(i).Restart(1))
	must(t, c.TryStart(i))
}

// lagging is a cluster whose nodes put off all that they may. Its keysets of n1 to n3 have a closed
// epoch and an active one, both epochAge old. n3 is lost, and n4 is to replace it.
type lagging struct {
	*scenarios.Cluster
	t       *testing.T
	objects map[string][]byte // of the active epoch, by keyset
}

func newLagging(t *testing.T, seed int, names ...string) lagging {
	cluster := scenarios.NewCluster(t, 4, 2, taetest.WithoutKeyset(), taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2), taetest.WithMinEpochAge(0), taetest.WithSeed(uint64(seed)))
	c := lagging{cluster, t, map[string][]byte{}}
	for _, name := range names {
		c.Create(name)
		_, err := c.Node(1).Rotate(name)
		must(t, err)
		for i := 1; i <= 3; i++ {
			must(t, c.AwaitEpoch(i, name, 2, time.Minute))
			_, err := c.Node(i).CloseEpoch(name, 1, false)
			must(t, err)
		}
		c.objects[name] = scenarios.MustSeal(t, c.Client("app").Keyset(name))
	}
	for i := 1; i <= 4; i++ {
		c.SetClock(i, epochAge)
		managerOf(cluster, i).PutOffWrites()
	}
	c.Stop(3)
	return c
}

func (c lagging) beginStuckEpoch(name string) {
	_, err := c.Node(1).Rotate(name)
	must(c.t, err)
	time.Sleep(10 * time.Second)
}

// advance makes one step of `cluster replace` at each of the nodes, and reports whether all have finished.
func (c lagging) advance(nodes ...int) (finished bool) {
	keys := c.Config.MemberKeys()
	order := admin.SwapOrder{Swap: admin.Swap{Old: keys[2], New: keys[3], Proposer: keys[0]}, LeaversGone: true}
	finished = true
	for _, i := range nodes {
		swapper := node.ControlOf(c.Node(i)).Swapper
		waiting, err := swapper.Advance(c.t.Context(), c.Network.Dial(netsim.Caller{Key: keys[i-1], Node: i}), order)
		if err != nil { // as its operator would, after a restart or a failure
			_ = swapper.Begin(order)
		}
		finished = finished && err == nil && len(waiting) == 0
	}
	time.Sleep(200 * time.Millisecond)
	return finished
}

// replace goes on until the replacement has finished, or the disk of a node has crashed.
func (c lagging) replace(watched int) {
	c.t.Helper()
	for round := 0; !c.advance(1, 2, 4) && !c.Disk(watched).Crashed(); round++ {
		if round == 300 {
			c.t.Fatalf("the replacement does not finish: %+v", c.Node(watched).List())
		}
	}
}

// losses returns what a node has got wrong about the epochs from before the replacement.
func (c lagging) losses(i int) (list []string) {
	record, leaver := managerOf(c.Cluster, i).Former(), former.Node{Key: c.Config.Members[2].Key}
	for _, k := range c.Node(i).List() {
		held := k.Kind == keystate.Active || k.Kind == keystate.Retired || k.Kind == keystate.Closed
		switch {
		case k.Kind == keystate.Damaged:
			list = append(list, k.State)
		case !held || k.Epoch > 2 || i == 4: // a new node dates its keys to now, and closes none
		case time.Duration(k.AgeSeconds)*time.Second < epochAge:
			list = append(list, fmt.Sprintf("%s: epoch %d is younger", k.Name, k.Epoch))
		case k.Epoch == 1 && k.Kind != keystate.Closed:
			list = append(list, k.Name+": epoch 1 is open")
		}
	}
	for _, h := range managerOf(c.Cluster, i).Holdings() {
		next := *h.Terms
		next.Version++
		if had, known := record.Had(h.Terms, leaver); !known || had.Epoch != 2 || record.Reaches(&next) {
			list = append(list, fmt.Sprintf("%s, version %d: the former members are %s", h.Terms.Name, h.Terms.Version, record.Text()))
		}
	}
	return list
}

// crashAndCheck ends a replacement in which a node's disk crashes, and returns what was lost by that.
// prepare sees the disk before the node starts from it.
func (c lagging) crashAndCheck(who, seed int, prepare func(*disk.Sim)) (crashed bool, losses []string) {
	c.replace(who)
	time.Sleep(10 * time.Second) // for what was put off
	if !c.Disk(who).CancelCrash() {
		return false, nil
	}
	c.Stop(who)
	c.ReplaceDisk(who, c.Disk(who).Restart(uint64(seed)))
	prepare(c.Disk(who))
	c.Start(who)
	losses = c.losses(who)
	managerOf(c.Cluster, who).PutOffWrites()
	c.replace(who)
	time.Sleep(20 * time.Second)
	if files, listed := scenarios.Files(c.t, c.Cluster, who), len(c.Node(who).List()); files != listed {
		losses = append(losses, fmt.Sprintf("%d files for %d epochs", files, listed))
	}
	c.With(func() {
		for name, object := range c.objects {
			scenarios.MustOpen(c.t, c.Client("app").Keyset(name), object, fmt.Sprint("seed ", seed))
		}
	}, who, 1+who%2)
	return true, append(losses, c.losses(who)...)
}

// A node crashes at every storage step of a replacement and of the new epochs that follow it. The
// replacement also aborts an epoch of keyset b that waits for n3, and removes its file.
func TestCrashWhileWritesArePutOff(t *testing.T) {
	scenarios.SkipIfShort(t)
	for role, who := range map[string]int{"proposes": 1, "stays": 2, "comes": 4} {
		t.Run(role, func(t *testing.T) {
			crashes := 0
			for step, crashed := who, true; crashed; step += scenarios.StrideOf(t, 23, 3) {
				synctest.Test(t, func(t *testing.T) {
					c := newLagging(t, step, "a", "b")
					c.beginStuckEpoch("b")
					c.Disk(who).CrashAfter(step)
					var losses []string
					if crashed, losses = c.crashAndCheck(who, step, func(*disk.Sim) {}); len(losses) > 0 {
						t.Errorf("step %d: %q", step, losses)
					}
					crashes++
				})
			}
			if crashes < 4 {
				t.Errorf("only %d crashes", crashes)
			}
		})
	}
}

// n1 has lost its files, among them that of a destroyed epoch, and crashes at every storage step of the
// repairs. A crash before the index is written brings that entry back, and the next repair drops it.
func TestCrashWhileAMissingFileIsStillListed(t *testing.T) {
	scenarios.SkipIfShort(t)
	broughtBack := 0
	for step, crashed := 1, true; crashed; step += scenarios.StrideOf(t, 2, 1) {
		synctest.Test(t, func(t *testing.T) {
			c := newLagging(t, step, "a", "b")
			c.Start(3)
			time.Sleep(5 * time.Second)
			for i := 1; i <= 3; i++ {
				_, err := c.Node(i).Destroy("a", 1)
				must(t, err)
			}
			time.Sleep(10 * time.Second)
			c.Lose(t, 1)
			repair := func() {
				managerOf(c.Cluster, 1).PutOffWrites()
				for _, name := range []string{"a", "b"} {
					_, err := c.Node(1).Repair(name)
					must(t, err)
				}
				time.Sleep(20 * time.Second)
			}
			c.Disk(1).CrashAfter(step)
			repair()
			crashed = c.Disk(1).CancelCrash()
			c.Stop(1)
			c.ReplaceDisk(1, c.Disk(1).Restart(uint64(step)))
			c.Start(1)
			time.Sleep(5 * time.Second)
			if c.EpochState(1, "a", 2) == "active" && keystate.Parse(c.EpochState(1, "a", 1)) == keystate.Damaged {
				broughtBack++
			}
			if crashed {
				repair()
			}

			var got []string
			for _, k := range c.Node(1).List() {
				got = append(got, fmt.Sprint(k.Name, k.Epoch, " ", k.Kind))
				if time.Duration(k.AgeSeconds)*time.Second < epochAge {
					t.Errorf("step %d: %s: epoch %d is younger", step, k.Name, k.Epoch)
				}
			}
			if want := []string{"a2 active", "b1 closed", "b2 active"}; !slices.Equal(got, want) || scenarios.Files(t, c.Cluster, 1) != len(want) {
				t.Errorf("step %d: %q in %d files", step, got, scenarios.Files(t, c.Cluster, 1))
			}
			c.With(func() {
				for name, object := range c.objects {
					scenarios.MustOpen(t, c.Client("app").Keyset(name), object, fmt.Sprint("step ", step))
				}
			}, 1, 2)
		})
	}
	if broughtBack == 0 {
		t.Error("no crash met a write that was put off")
	}
}

// The node crashes when its index is furthest behind. Each control is a start that dates or opens
// the epochs of the files that the index does not list.
func TestStartRepairsWhatWasPutOff(t *testing.T) {
	testtier.Slow(t)
	for want, weaken := range map[string]func(e *store.IndexEntry){
		"":           func(*store.IndexEntry) {},
		"is younger": func(e *store.IndexEntry) { e.Since += int64(epochAge.Seconds()) },
		"is open":    func(e *store.IndexEntry) { e.Closed = false },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newLagging(t, 1, "a")
			c.Disk(2).CrashIf(func(_, name string) bool { return strings.Contains(name, store.IndexFile) })
			crashed, losses := c.crashAndCheck(2, 1, func(d *disk.Sim) {
				sealer := sealerOf(t, d)
				index, err := store.LoadIndex(sealer)
				must(t, err)
				files, err := store.LoadKeysets(sealer, c.Nodes[2].Key)
				must(t, err)
				if len(files) < len(index)+2 {
					t.Fatalf("nothing was put off: %d files, %d entries", len(files), len(index))
				}
				for id, entry := range index { // what the start takes over for the new files
					weaken(&entry)
					index[id] = entry
				}
				must(t, index.Save(sealer))
			})
			got := strings.Join(losses, "\n")
			if !crashed || !strings.Contains(got, want) || (want == "") != (got == "") {
				t.Errorf("want the loss %q, got %q", want, got)
			}
		})
	}
}

// The node crashes when it has forgotten an aborted attempt, whose file is still there.
func TestStartRemovesAnAbortedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLagging(t, 1, "a")
		c.beginStuckEpoch("a")
		aborted := func(d *disk.Sim) bool {
			files, err := store.LoadKeysets(sealerOf(t, d), c.Nodes[2].Key)
			must(t, err)
			return slices.ContainsFunc(files, func(f store.KeysetFile) bool { return f.ID.Epoch == 3 && f.Attempt.Terms().Version == 1 })
		}
		c.replace(2)
		forgotten := !slices.ContainsFunc(c.Node(2).List(), func(k admin.KeysetInfo) bool { return k.Kind.Aborted() })
		if !forgotten || !aborted(c.Disk(2)) {
			t.Fatalf("the removal was not put off: %+v", c.Node(2).List())
		}
		crash(t, c.Cluster, 2)
		time.Sleep(5 * time.Second)
		if losses := c.losses(2); aborted(c.Disk(2)) || len(losses) > 0 {
			t.Errorf("the file is left: %v; %q", aborted(c.Disk(2)), losses)
		}
	})
}

func TestDestructionRemovesTheCopiesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLagging(t, 1, "a")
		withKeys := func() (count int) {
			files, err := store.LoadKeysets(sealerOf(t, c.Disk(2)), c.Nodes[2].Key)
			must(t, err)
			for _, f := range files {
				if f.ID.Epoch == 1 && len(f.Attempt.Keys()) > 0 {
					count++
				}
			}
			return count
		}
		c.replace(2)
		if count := withKeys(); count != 2 {
			t.Fatalf("%d files have the keys, want also the copy", count)
		}
		_, err := c.Node(2).Destroy("a", 1)
		if count := withKeys(); err != nil || count != 0 {
			t.Errorf("%d files have the keys after their destruction: %v", count, err)
		}
	})
}

func TestOldSharesAndClosingNeverWait(t *testing.T) {
	scenarios.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 2, 2, taetest.WithTAE3(), taetest.WithMinEpochAge(0))
		managerOf(c, 1).PutOffWrites()
		c.Reshare("default", 2, 1, 2)
		if files := scenarios.Files(t, c, 1); files != 1 {
			t.Errorf("%d files after a refresh", files)
		}
		c.Rotate("default")
		_, err := c.Node(1).CloseEpoch("default", 1, false)
		must(t, err)
		crash(t, c, 1)
		time.Sleep(5 * time.Second)
		if state := c.EpochState(1, "default", 1); keystate.Parse(state) != keystate.Closed {
			t.Errorf("epoch 1 is %q", state)
		}
	})
}

// An epoch that looked as old as its proposal could end min_epoch_age early.
func TestCrashDoesNotAgeALateEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithMinEpochAge(0))
		c.Create("other")
		managerOf(c, 1).PutOffWrites()
		c.Stop(3)
		names := []string{"default", "other"}
		for _, name := range names {
			_, err := c.Node(1).Rotate(name)
			must(t, err)
		}
		time.Sleep(10 * time.Second)
		c.SetClock(1, epochAge)
		writes := countWrites(c.Disk(1), store.IndexFile)
		c.Start(3)
		for _, name := range names {
			must(t, c.AwaitEpoch(1, name, 2, time.Minute))
		}
		if writes.Load() != 1 {
			t.Errorf("%d writes of the index, want one for both", writes.Load())
		}
		crash(t, c, 1)
		for _, k := range c.Node(1).List() {
			if k.Epoch == 2 && k.AgeSeconds > 60 {
				t.Errorf("%s: epoch 2 is %d s old", k.Name, k.AgeSeconds)
			}
		}
	})
}

// n1 notes the replacement in keyset b together with that in a, but b's never completes.
func TestForeseenChangeDoesNotCount(t *testing.T) {
	for name, end := range map[string]func(lagging){
		"abort": func(c lagging) {
			_, err := c.Node(1).Abort("b")
			must(c.t, err)
		},
		"crash": func(c lagging) { crash(c.t, c.Cluster, 1) },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newLagging(t, 1, "a", "b")
			for _, keyset := range []string{"a", "b"} {
				_, err := c.Node(1).ReplaceMember(keyset, node.Newcomer{Old: "n3", New: "n4"})
				must(t, err)
			}
			time.Sleep(time.Second)
			for _, i := range []int{2, 4} {
				_, err := c.Node(i).AcceptFrom("n1", "a", false)
				must(t, err)
			}
			time.Sleep(time.Second)
			stored := func() int {
				record, err := former.Load(sealerOf(t, c.Disk(1)).Records())
				must(t, err)
				return strings.Count(record.Text(), `"n3"`)
			}
			before, losses := stored(), c.losses(1)
			end(c)
			if losses = slices.Concat(losses, c.losses(1)); before != 2 || stored() != 1 || len(losses) > 0 {
				t.Errorf("%s: the file had n3 %d times and has it %d times, want 2 and 1; %q", name, before, stored(), losses)
			}
		})
	}
}
