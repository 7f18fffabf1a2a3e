//go:build system

package retirement

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/archives"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/setup"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/taetest"
)

const (
	archiveKeep    = 30 * time.Minute
	archiveOverlap = 10 * time.Minute
	// backupPass is longer than the pause between two passes over a backup directory.
	backupPass = 6 * time.Second
)

// A backupDisk is a node's backup directory, and its operator's key.
type backupDisk struct {
	key *age.HybridIdentity

	mu   sync.Mutex
	sim  *disk.Sim
	hung chan struct{} // if not nil, every access waits until it is closed
}

func (d *backupDisk) Open(bool) (disk.FS, func(), error) {
	d.mu.Lock()
	hung := d.hung
	d.mu.Unlock()
	if hung != nil {
		<-hung
	}
	return d.mounted(), func() {}, nil
}

func (d *backupDisk) OwnDisk() bool { return false }

func (d *backupDisk) mounted() *disk.Sim {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sim
}

func (d *backupDisk) mount(sim *disk.Sim) (before *disk.Sim) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before, d.sim = d.sim, sim
	return before
}

func (d *backupDisk) hang() (resume func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hung = make(chan struct{})
	return func() { close(d.hung) }
}

func newBackupKey() *age.HybridIdentity {
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		panic(err)
	}
	return key
}

var withBackups = scenarios.WithState(func(s *clusterstate.State) {
	s.Backups = func(i int) *archives.Settings {
		d := &backupDisk{key: newBackupKey(), sim: disk.NewSim()}
		settings := config.Backup{Dir: "backups", Recipients: []string{d.key.Recipient().String()}, Keep: config.Duration(archiveKeep)}
		return &archives.Settings{Node: config.Node{Version: 1, Name: fmt.Sprint("n", i), Backup: settings}, Location: d, Overlap: archiveOverlap}
	}
})

// archiveTest runs f on a retiring cluster of nodes 1 to 3 of four, with confirmed backups.
func archiveTest(t *testing.T, f func(c *retiring), opts ...taetest.Option) {
	synctest.Test(t, func(t *testing.T) { f(newArchiving(t, opts...)) })
}

func newArchiving(t *testing.T, opts ...taetest.Option) *retiring {
	c := newRetiring(t, 4, append([]taetest.Option{withBackups, taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2)}, opts...)...)
	c.confirmBackups()
	return c
}

func (c *retiring) confirmBackups() {
	time.Sleep(backupPass)
	for i := 1; i <= c.N; i++ {
		c.must(c.writer(i).Confirm(c.shipped(i).Node.Code))
	}
}

func (c *retiring) backupDisk(i int) *backupDisk { return c.Nodes[i].Backup.Location.(*backupDisk) }

func (c *retiring) backupsOf(i int) *archives.Backups { return node.ControlOf(c.Node(i)).Backups }

func (c *retiring) writer(i int) *backupdir.Writer {
	w, err := c.backupsOf(i).Writer()
	c.must(err)
	return w
}

// snapshot returns the files in a directory of a disk.
func (c *retiring) snapshot(sim *disk.Sim, dir string) fstest.MapFS {
	copied := fstest.MapFS{}
	names, err := sim.List(dir)
	c.must(err)
	for _, name := range names {
		path := strings.TrimPrefix(dir+"/"+name, "./")
		if content, err := sim.ReadFile(path); err == nil {
			copied[path] = &fstest.MapFile{Data: content}
		}
	}
	return copied
}

func (c *retiring) openCopy(i int, files fs.FS) (*backupdir.Copy, error) {
	return backupdir.Open(files, []age.Identity{c.backupDisk(i).key}, &c.Config.Members[i-1].Key)
}

// shipped returns a copy of a node's backup directory, as its operator opens it.
func (c *retiring) shipped(i int) *backupdir.Copy {
	c.t.Helper()
	b, err := c.openCopy(i, c.snapshot(c.backupDisk(i).mounted(), "."))
	c.must(err)
	return b
}

// epochFile returns the plaintext of an epoch's file in a node's backup directory.
func (c *retiring) epochFile(i int, epoch uint16) (file secret.Bytes, err error) {
	b := c.shipped(i)
	id, err := b.Find("default", epoch)
	if err == nil {
		err = b.Epoch(id, func(_ *backupdir.Epoch, plain secret.Bytes) error {
			file = secret.Copy(plain.Expose())
			return nil
		})
	}
	return file, err
}

// recallFrom recalls epoch 1 at a node, from the backup of the node from.
func (c *retiring) recallFrom(at, from int, clients ...string) (admin.Recall, error) {
	file, err := c.epochFile(from, 1)
	if err != nil {
		return admin.Recall{}, err
	}
	o := admin.RecallOrder{File: file, Clients: clients, For: 5 * time.Minute}
	if at != from {
		o.Predecessor = c.Config.Members[from-1].Key.String()
	}
	return c.backupsOf(at).Recall(c.t.Context(), o)
}

func (c *retiring) recall(nodes ...int) (last admin.Recall) {
	c.t.Helper()
	for _, i := range nodes {
		var err error
		last, err = c.recallFrom(i, i, "app")
		c.must(err)
	}
	return last
}

// recallable reports whether the object decrypts after the operators have recalled what they can.
func (c *retiring) recallable() bool {
	for _, i := range c.all {
		_, _ = c.recallFrom(i, i, "app")
	}
	return c.survives()
}

func (c *retiring) erase(i int, how keysets.Destruction) error {
	_, err := node.ControlOf(c.Node(i)).Keysets.Destroy("default", 1, how)
	return err
}

// eraseEverywhere destroys epoch 1 on all members.
func (c *retiring) eraseEverywhere() {
	c.t.Helper()
	c.Destroy(c.t, 1, c.all...)
	time.Sleep(backupPass)
}

// install replaces a node by what a copy of its backup directory restores, and leaves it stopped.
func (c *retiring) install(i int, from *backupdir.Copy, separate *keygen.ID) {
	c.t.Helper()
	c.crash(i)
	c.NewDisk(c.t, i, false)
	c.must(setup.InstallKeys(c.sealer(i), from, separate))
	c.backupDisk(i).mount(disk.NewSim())
	c.must(from.CopyTo(c.backupDisk(i).mounted()))
}

// restoreAll loses all nodes, and restores the given ones from these copies.
func (c *retiring) restoreAll(copies map[int]*backupdir.Copy) {
	c.t.Helper()
	for i := 1; i <= c.N; i++ {
		c.crash(i)
	}
	for i, from := range copies {
		c.install(i, from, nil)
		c.Start(i)
		_, _ = c.Node(i).Serve("default") // the others may have confirmed it
	}
}

func (c *retiring) problems(i int) (kinds []admin.BackupProblemKind) {
	c.backupsOf(i).AskMembers(c.t.Context(), time.Second)
	for _, p := range c.backupsOf(i).Status(c.Node(i).List()).Problems {
		kinds = append(kinds, p.Kind)
	}
	return kinds
}

func (c *retiring) wantProblems(i int, want ...admin.BackupProblemKind) {
	c.t.Helper()
	if got := c.problems(i); !slices.Equal(got, want) {
		c.t.Fatalf("n%d has the problems %+v, want %v", i, c.backupsOf(i).Status(c.Node(i).List()).Problems, want)
	}
}

// wantFiles compares a node's epoch files, given as "EPOCH STATE", with its record and its disk.
func (c *retiring) wantFiles(i int, want ...string) {
	c.t.Helper()
	var got []string
	onDisk := c.snapshot(c.backupDisk(i).mounted(), ".")
	for _, f := range c.writer(i).Files() {
		got = append(got, fmt.Sprint(f.Epoch, " ", f.State))
		delete(onDisk, f.File)
	}
	if !slices.Equal(got, want) || len(onDisk) != 3 {
		c.t.Fatalf("n%d has the epoch files %q and %d other files, want %q, a list, a node file and a manifest", i, got, len(onDisk), want)
	}
}

func (c *retiring) wantUnreadable(k *client.Keyset, text string) {
	c.t.Helper()
	if _, err := k.Decrypt(c.t.Context(), c.object, nil); !errors.Is(err, client.ErrEpoch) || !strings.Contains(err.Error(), text) {
		c.t.Fatalf("decryption: got %v, want ErrEpoch with %q", err, text)
	}
}

// changeMembers puts n4 in the place of n3.
func (c *retiring) changeMembers() {
	c.t.Helper()
	if c.all = []int{1, 2, 4}; c.CertificateAt(c.t, 1, "default").Generation > 0 {
		c.Reshare("default", 2, c.all...)
	} else {
		c.Replace(c.t, 1, 3, 4, 2, 4)
		c.Serves(c.t, 2, 2, c.all...)
	}
	time.Sleep(backupPass)
}

func TestRecall(t *testing.T) {
	t.Parallel()
	scenarios.BothSuites(t, func(t *testing.T, opts ...taetest.Option) {
		c := newArchiving(t, opts...)
		running := c.Client("app").Keyset("default")
		scenarios.MustOpen(t, running, c.object, "before the erasure")
		c.eraseEverywhere()
		c.wantFiles(1, "1 archived", "2 live")
		c.wantProblems(1)
		if a := c.Node(1).List()[0].Archive; a == nil || !a.Here || a.Holders != 3 || time.Until(a.Until).Round(time.Minute) != archiveKeep {
			t.Fatalf("got archive %+v, want 3 holders for %v", a, archiveKeep)
		}
		c.wantUnreadable(running, "keyset recall --client app")
		c.wantUnreadable(c.Client("app").Keyset("default"), "keyset recall --client app")

		if r := c.recall(1); r.Members != 1 || r.Described {
			t.Fatalf("got %+v, want one member and the epoch's own certificate", r)
		}
		c.wantUnreadable(running, "keyset recall")
		c.recall(2)
		scenarios.MustOpen(t, running, c.object, "under a recall")
		time.Sleep(5 * time.Minute)
		c.wantUnreadable(running, "keyset recall")

		c.changeMembers()
		c.recall(1)
		c.wantUnreadable(c.Client("app").Keyset("default"), "recalled on 1 of the 2")
		c.recall(2)
		if r, err := c.recallFrom(4, 3, "app"); err != nil || r.Members != 3 || !r.Described {
			t.Fatalf("got %+v and %v, want three members and a description", r, err)
		}
		if k := c.Node(4).List()[0]; k.Epoch != 1 || k.Recall == nil {
			t.Fatalf("the newcomer lists %+v first, want the recall", k)
		}
		c.With(func() { scenarios.MustOpen(t, running, c.object, "with the predecessor's share") }, 1, 4)
		if info, err := running.Info(t.Context()); err != nil || slices.Contains(info.Epochs, 1) {
			t.Fatalf("the client shows the epochs %v (%v), want no description among them", info.Epochs, err)
		}
		moved := c.MoveAll(t, [][]byte{c.object})[0]
		for _, i := range c.all {
			c.must(c.backupsOf(i).CancelRecall("default", 0))
		}
		c.wantUnreadable(running, "")
		scenarios.MustOpen(t, running, moved, "after its rotation")
	})
}

func TestRecallsAddUp(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		opensFor := func(name string) bool {
			_, err := c.Client(name).Keyset("default").Decrypt(c.t.Context(), c.object, nil)
			return err == nil
		}
		c.eraseEverywhere()
		c.recall(1, 2)
		time.Sleep(3 * time.Minute)
		r, err := c.recallFrom(1, 1, "other")
		c.must(err)
		if p := r.PerClient; len(p) != 2 || p[0].Members != 2 || p[1].Members != 1 || !p[0].Until.Before(p[1].Until) || !opensFor("app") {
			c.t.Fatalf("got %+v, want app served by two members, and other by one until later", r)
		}
		_, err = c.recallFrom(2, 2, "other")
		c.must(err)
		time.Sleep(3 * time.Minute)
		if opensFor("app") || !opensFor("other") {
			c.t.Fatal("want only the later client served after the first end")
		}
		time.Sleep(3 * time.Minute)
		if opensFor("other") || c.Node(1).List()[0].Recall != nil {
			c.t.Fatal("want the recall over after the last end")
		}
	}, taetest.WithClient("other", taetest.Rights{Encrypt: true, Decrypt: true, Rotate: true}))
}

func TestArchiveExpiresByBothClocks(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		c.SetClock(1, 2*archiveKeep)
		c.Stop(2)
		c.SetClock(3, -archiveKeep/2)
		time.Sleep(archiveKeep / 2)
		c.wantFiles(1, "1 archived", "2 live")
		c.crash(1)
		c.Start(1)
		time.Sleep(archiveKeep/2 + 3*time.Minute)
		c.Start(2)
		time.Sleep(backupPass)
		c.wantFiles(1, "2 live")
		c.wantFiles(2, "1 archived", "2 live")
		c.wantFiles(3, "1 archived", "2 live")
	})
}

func TestPurgeAndDeletionAreRetried(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.wantRefusal(c.backupsOf(1).Purge("default", 1), "not archived")
		c.eraseEverywhere()
		c.recall(1, 2)
		c.backupDisk(1).mounted().Break(syscall.EIO)
		c.backupDisk(3).mounted().Break(syscall.EIO)
		if err := c.backupsOf(1).Purge("default", 1); !errors.Is(err, syscall.EIO) || c.Opens(c.t, c.object) {
			c.t.Fatalf("got %v, want the disk's error and the end of the recall", err)
		}
		c.must(c.keeper(3).Delete(c.t.Context(), "default", admin.Erasure{Now: true}))
		c.crash(1)
		c.Start(1)
		time.Sleep(6 * time.Minute)
		c.wantProblems(1, admin.BackupFailing, admin.BackupStale, admin.BackupUnsaved)
		c.backupDisk(1).mounted().Break(nil)
		c.backupDisk(3).mounted().Break(nil)
		time.Sleep(backupPass)
		c.wantFiles(1, "2 live")
		c.wantFiles(3)
		c.wantProblems(1)
		if a := c.Node(1).List()[0].Archive; a == nil || a.Here || !a.TooFew(2) {
			c.t.Fatalf("got archive %+v, want one other holder", a)
		}
	})
}

func TestBackupDecayIsNoticed(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		d := c.backupDisk(1).mounted()
		for name := range c.snapshot(d, ".") {
			c.must(d.WriteFileAtomic(name, []byte("rotten"), 0o600))
		}
		c.writer(1).Check(c.t.Context())
		c.wantProblems(1, admin.BackupDamaged)
		if got := c.shipped(1).Verify(); len(got) != 2 || got[0].Error == "" || got[1].Error != "" {
			c.t.Fatalf("got %+v, want the live epoch rewritten and the archived one invalid", got)
		}
		c.backupDisk(1).mount(disk.NewSim())
		c.must(c.writer(1).Reset(c.t.Context()))
		c.wantFiles(1, "2 live")
		c.wantProblems(1, admin.BackupUnconfirmed)

		c.backupDisk(4).mount(c.backupDisk(2).mounted())
		if err := c.writer(4).Reset(c.t.Context()); err == nil || !strings.Contains(err.Error(), "another node") {
			c.t.Fatalf("got %v, want the directory of n2 refused", err)
		}
	})
}

func TestFullBackupDiskPostponesErasure(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.backupDisk(3).mounted().SetCapacity(1)
		if err := c.erase(3, keysets.Destruction{}); !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "n3 cannot archive epoch 1") {
			c.t.Fatalf("got %v, want the full disk named", err)
		}
		c.Destroy(c.t, 1, 1, 2)
		c.wantHolders(time.Minute, 1)
		c.wantState(3, admin.DestructionOverdue, "--without-backup")
		c.backupDisk(3).mounted().SetCapacity(1 << 30)
		c.wantHolders(time.Minute, 0)
	})
}

func TestNewBackupRecipients(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		d, before := c.backupDisk(1), c.shipped(1).Node.Code
		c.Stop(1)
		d.key = newBackupKey()
		c.Nodes[1].Backup.Node.Backup.Recipients = []string{d.key.Recipient().String()}
		c.Start(1)
		time.Sleep(backupPass)
		c.wantProblems(1, admin.BackupUnconfirmed)
		c.wantRefusal(c.writer(1).Confirm(before), "not the code")
		if got := c.shipped(1).Verify(); len(got) != 2 || !got[0].OtherKey || got[1].Error != "" {
			c.t.Fatalf("got %+v, want the new key to open the live epoch only", got)
		}
	})
}

// A node that has lost files, or runs from an old directory, knows less than its backup.
func TestOutdatedNodeLeavesItsBackupAlone(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		old := c.Disk(1).Copy()
		c.eraseEverywhere()
		c.Stop(4) // which is no member, and would keep Rotate waiting
		c.mustAct(c.Node(1).Rotate("default"))
		c.Serves(c.t, 3, 1, c.all...)
		time.Sleep(backupPass)
		c.Stop(2)
		for name := range c.snapshot(c.Disk(2), store.KeysetDir) { // as if the keyset were deleted
			if !strings.Contains(name, "-1-1.") {
				c.must(c.Disk(2).Remove(name))
			}
		}
		c.must(c.Disk(2).Remove(store.IndexFile))
		c.Start(2)
		c.Swap(1, old)
		_, _ = c.Node(1).Serve("default")
		time.Sleep(6 * time.Minute)
		for _, i := range []int{1, 2} {
			got := c.shipped(i).Verify()
			if len(got) != 3 || got[0].State != backupdir.Archived || got[2].State != backupdir.Active || got[2].Error != "" || !slices.Contains(c.problems(i), admin.BackupStale) {
				c.t.Errorf("n%d: got %+v and the problems %v, want the three epochs as they were, and a stale backup", i, got, c.problems(i))
			}
		}
	})
}

func TestRestoredNodeKeepsItsArchives(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		c.changeMembers()
		time.Sleep(archiveOverlap + backupPass)
		c.wantFiles(3, "1 archived")
		c.install(3, c.shipped(3), nil) // a former member
		copied := c.backupDisk(3).mount(disk.NewSim())
		c.Start(3)
		time.Sleep(backupPass)
		c.wantProblems(3, admin.BackupFailing, admin.BackupUnconfirmed)
		c.backupDisk(3).mount(copied)
		time.Sleep(6 * time.Minute)
		c.wantFiles(3, "1 archived")
		c.wantProblems(3, admin.BackupUnconfirmed)
		if got := len(c.shipped(3).Node.Lists); got != 1 {
			c.t.Errorf("the node file has %d sequence numbers, want 1", got)
		}
		c.must(c.backupsOf(3).Purge("default", 1))
		c.wantFiles(3)
	})
}

func TestStrayEpochFileIsLeftAlone(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		c.must(c.backupDisk(1).mounted().WriteFileAtomic(c.id.String()+"-1-9.age", []byte("x"), 0o600))
		time.Sleep(2 * archiveOverlap)
		c.wantFiles(1, "1 archived", "1 unknown", "2 live")
		c.recall(1)
	})
}

// auto_accept erases the epoch while the operator's own order waits for the backup disk.
func TestConcurrentErasures(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		resume := c.backupDisk(3).hang()
		results := make(chan error, 2)
		for range 2 {
			go func() { results <- c.erase(3, keysets.Destruction{}) }()
		}
		synctest.Wait()
		resume()
		c.must(errors.Join(<-results, <-results))
	})
}

func TestCancelDoesNotWaitForBackup(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.order(admin.Erasure{After: time.Second}, 1)
		resume := c.backupDisk(1).hang()
		time.Sleep(backupPass)
		c.order(admin.Erasure{Cancel: true}, 1)
		resume()
		c.wantHolders(time.Minute, 3)
		c.wantState(1, admin.DestructionHeld, "cancelled")
		c.wantFiles(1, "1 live", "2 live")
	})
}

func TestRestoreKeepsDisabledAndClosed(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.mustAct(c.Node(1).CloseEpoch("default", 1, false))
		c.must(c.keeper(1).SetDisabled("default", true))
		time.Sleep(backupPass)
		c.install(1, c.shipped(1), nil)
		c.Start(1)
		time.Sleep(backupPass)
		if got := c.Node(1).List(); got[0].Kind != keystate.Closed || !got[1].Disabled {
			c.t.Fatalf("got %+v, want epoch 1 closed and the keyset disabled", got)
		}
		c.wantFiles(1, "1 live", "2 live")
	})
}

// Whichever write of a destruction is the last before a crash, on either disk, the node or
// its backup still has the share, and the backup never lists an erased epoch as live.
func TestArchiveCrashAtEveryStorageStep(t *testing.T) {
	t.Parallel()
	stride := testtier.Pick(t, 9, 1)
	for _, backup := range []bool{false, true} {
		crashes := 0
		for step := 0; ; step += stride {
			var crashed bool
			archiveTest(t, func(c *retiring) { crashed = c.crashErasure(backup, step) })
			if !crashed {
				break
			}
			crashes++
		}
		if crashes < 2 {
			t.Errorf("backup disk %v: got %d crashes, want at least 2", backup, crashes)
		}
	}
}

func (c *retiring) crashErasure(backup bool, step int) (crashed bool) {
	c.Destroy(c.t, 1, 2)
	own, other := c.Disk(1), c.backupDisk(1).mounted()
	victim := own
	if backup {
		victim, other = other, own
	}
	victim.CrashIf(func(string, string) bool {
		if step--; step >= 0 {
			return false
		}
		other.CrashAfter(0) // the power fails for both
		return true
	})
	_ = c.erase(1, keysets.Destruction{})
	time.Sleep(backupPass)
	if crashed = victim.CancelCrash(); !crashed {
		return false
	}
	c.Stop(1)
	c.ReplaceDisk(1, own.Restart(uint64(step)))
	c.backupDisk(1).mount(c.backupDisk(1).mounted().Restart(uint64(step)))
	listed := c.shipped(1).Verify()
	c.Start(1)
	erased := c.Node(1).List()[0].Erased()
	if len(listed) != 2 || listed[0].Error != "" || listed[1].Error != "" || erased && listed[0].State != backupdir.Archived {
		c.t.Fatalf("erased %v: the backup has %+v", erased, listed)
	}
	c.Stop(3)
	if !c.recallable() {
		c.t.Fatalf("erased %v: the shares of n1 and n2 do not decrypt", erased)
	}
	return true
}
