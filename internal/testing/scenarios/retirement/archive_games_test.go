//go:build system

package retirement

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"filippo.io/age"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/description"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/retire"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// archiveGame plays twice. The adversary, or the accident, must win only in the control, where
// play takes away what the rule relies on.
func archiveGame(t *testing.T, play func(c *retiring, control bool) (won bool), opts ...taetest.Option) {
	t.Parallel()
	for _, control := range []bool{false, true} {
		archiveTest(t, func(c *retiring) {
			if won := play(c, control); won != control {
				c.t.Errorf("control %v: the adversary won: %v", control, won)
			}
		}, opts...)
	}
}

// share returns one of a node's keys of epoch 1.
func (c *retiring) share(i int) []byte {
	file, err := c.epochFile(i, 1)
	c.must(err)
	e, err := backupdir.ParseEpoch(file)
	c.must(err)
	return e.Attempt.Keys()[0].Expose()
}

// stolen reports whether a thief finds key in a node's directory and backup directory, with
// the passphrase, the given backup keys, and every backup key found there.
func (c *retiring) stolen(i int, key []byte, keys ...age.Identity) bool {
	var plain [][]byte
	for _, dir := range []string{".", store.KeysetDir, "backups"} {
		for name, f := range c.snapshot(c.Disk(i), dir) {
			content, _ := c.sealer(i).Read(name) // not all are sealed
			plain = append(plain, f.Data, content.Expose())
		}
	}
	for _, content := range plain {
		found, _ := age.ParseIdentities(bytes.NewReader(content))
		keys = append(keys, found...)
	}
	for _, f := range c.snapshot(c.backupDisk(i).mounted(), ".") {
		var content bytes.Buffer
		if r, err := age.Decrypt(bytes.NewReader(f.Data), keys...); err == nil {
			_, _ = content.ReadFrom(r)
		}
		plain = append(plain, f.Data, content.Bytes())
	}
	return slices.ContainsFunc(plain, func(content []byte) bool { return bytes.Contains(content, key) })
}

func TestGameArchiveThief(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		key := c.share(1)
		c.eraseEverywhere()
		c.recall(1)
		if control {
			c.must(c.sealer(1).Write("backup.key", secret.New([]byte(c.backupDisk(1).key.String()))))
		}
		time.Sleep(2 * time.Minute)
		return c.stolen(1, key)
	})
}

func TestGamePurgedArchive(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		key := c.share(1)
		c.changeMembers() // so that two files have the key
		c.eraseEverywhere()
		if !control {
			c.must(c.backupsOf(1).Purge("default", 1))
		}
		return c.stolen(1, key, c.backupDisk(1).key)
	})
}

// A thief gets the backup and its key after the node has left, or its shares were refreshed.
func TestGameEarlierGeneration(t *testing.T) {
	scenarios.SkipIfShort(t)
	archiveGame(t, func(c *retiring, control bool) bool {
		staying, leaving := c.share(1), c.share(3)
		c.changeMembers()
		c.wantFiles(1, "1 superseded", "1 live", "2 superseded", "2 live")
		c.wantFiles(3, "1 superseded", "2 superseded")
		if !control {
			time.Sleep(archiveOverlap + backupPass)
			c.wantFiles(1, "1 live", "2 live")
		}
		return c.stolen(1, staying, c.backupDisk(1).key) || c.stolen(3, leaving, c.backupDisk(3).key)
	}, taetest.WithTAE3())
}

// All nodes are lost a moment after an erasure.
func TestGameListedBeforeErasure(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		copies := map[int]*backupdir.Copy{}
		for _, i := range []int{1, 2} {
			copies[i] = c.shipped(i)
			c.must(c.erase(i, keysets.Destruction{WithoutBackup: control, Record: func() error {
				copies[i] = c.shipped(i)
				return nil
			}}))
		}
		c.restoreAll(copies)
		scenarios.MustOpen(c.t, c.Client("app").Keyset("default"), scenarios.MustSeal(c.t, c.Unchecked()), "after the restore")
		return c.survives()
	})
}

// Whoever can write to the shipped copy puts the directory of another node there.
func TestGameForgedBackup(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		c.Stop(2)
		c.Nodes[2].Backup.Node.Backup.Recipients = c.Nodes[1].Backup.Node.Backup.Recipients
		c.Start(2)
		time.Sleep(backupPass)
		own, forged := c.snapshot(c.backupDisk(1).mounted(), "."), c.snapshot(c.backupDisk(2).mounted(), ".")
		for name := range own {
			if mixed := maps.Clone(own); forged[name] != nil && name != "manifest" {
				mixed[name] = forged[name]
				b, err := c.openCopy(1, mixed)
				if c.must(err); !slices.ContainsFunc(b.Verify(), func(v backupdir.Verified) bool { return strings.Contains(v.Error, name) }) {
					c.t.Errorf("another node's %s passes", name)
				}
			}
		}
		key := &c.Config.Members[0].Key
		if control { // the key is taken from the backup
			key = nil
		}
		_, err := backupdir.Open(forged, []age.Identity{c.backupDisk(1).key}, key)
		return !errors.Is(err, backupdir.ErrForeign)
	})
}

// An old list would bring an erased epoch back.
func TestGameReplayedList(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		before := c.snapshot(c.backupDisk(1).mounted(), ".")
		c.eraseEverywhere()
		time.Sleep(time.Minute)
		replayed := c.snapshot(c.backupDisk(1).mounted(), ".")
		maps.DeleteFunc(before, func(name string, _ *fstest.MapFile) bool {
			return !strings.Contains(name, "-list") && !(control && strings.HasPrefix(name, "node-"))
		})
		maps.Copy(replayed, before)
		b, err := c.openCopy(1, replayed)
		c.must(err)
		return b.Verify()[0].State == backupdir.Retired
	})
}

// The operators have set recipients whose keys nobody has.
func TestGameUntriedBackupKey(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		for _, i := range c.all {
			d := c.backupDisk(i)
			kept := d.key
			c.Stop(i)
			d.key = newBackupKey()
			c.Nodes[i].Backup.Node.Backup.Recipients = []string{d.key.Recipient().String()}
			c.Start(i)
			if time.Sleep(backupPass); control {
				c.must(c.writer(i).Confirm(c.shipped(i).Node.Code))
			}
			d.key = kept
		}
		c.schedule()
		time.Sleep(destroyWait + time.Minute)
		if !control {
			c.wantState(1, admin.DestructionPostponed, "backup confirm")
		}
		return !c.survives()
	})
}

// The epoch's file has decayed unnoticed since it was written.
func TestGameDecayBeforeErasure(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		for _, i := range c.all {
			c.must(c.backupDisk(i).mounted().WriteFileAtomic(c.writer(i).Files()[0].File, []byte("rotten"), 0o600))
		}
		for _, i := range c.all {
			c.must(c.erase(i, keysets.Destruction{WithoutBackup: control}))
		}
		time.Sleep(backupPass)
		return !c.recallable()
	})
}

// The backup disks are unmounted during an erasure. Their copies of the epoch have decayed.
func TestGameBareMountPoint(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		for _, i := range c.all {
			unmounted := c.backupDisk(i).mount(disk.NewSim())
			c.must(unmounted.Remove(c.writer(i).Files()[0].File))
			if control {
				c.must(c.writer(i).Reset(c.t.Context()))
			}
			if err := c.erase(i, keysets.Destruction{}); !control && (err == nil || !strings.Contains(err.Error(), "mount the disk")) {
				c.t.Errorf("got %v, want the missing node file named", err)
			}
			c.backupDisk(i).mount(unmounted)
		}
		time.Sleep(backupPass)
		return !c.recallable()
	})
}

// A hung backup disk stops a destruction, which is the control, and nothing else.
func TestGameHungBackupDisk(t *testing.T) {
	scenarios.SkipIfShort(t)
	archiveGame(t, func(c *retiring, control bool) bool {
		defer c.backupDisk(1).hang()()
		erased := make(chan error, 1)
		go func() { erased <- c.erase(1, keysets.Destruction{}) }()
		begun := time.Now()
		if control {
			if err := <-erased; err == nil {
				c.t.Error("the epoch was erased")
			}
		}
		c.mustAct(c.Node(1).Rotate("default"))
		c.Serves(c.t, 3, 1, c.all...)
		c.Reshare("default", 2, 1, 2, 4)
		c.With(func() { scenarios.MustOpen(c.t, c.Client("app").Keyset("default"), c.object, "with a hung backup") }, 1, 4)
		c.must(c.keeper(1).Delete(c.t.Context(), "default", admin.Erasure{Now: true}))
		return time.Since(begun) > 10*time.Second
	}, taetest.WithTAE3())
}

// A Byzantine node completes a refresh alone, and shows it to n2 only. n1 and n2 then erase the epoch.
func TestGameErasureDuringReshare(t *testing.T) {
	scenarios.SkipIfShort(t)
	archiveGame(t, func(c *retiring, control bool) bool {
		app := protocol.Caller{Key: [32]byte(c.Config.Clients["app"])}
		c.Withhold(3, 3, 1, 2)
		_, err := c.ProposeReshare("default", 2, 1, 2, 3)
		c.must(err)
		c.Stuck(c.t, 1, 2)
		complete := c.CertificatesAt(c.t, 3)[0]
		c.Stop(3)
		if err := c.erase(1, keysets.Destruction{WithoutBackup: control}); !control {
			c.wantRefusal(err, "not complete")
		}
		time.Sleep(backupPass)
		c.Node(2).Handle(c.t.Context(), app, protocol.ShowRequest(complete))
		time.Sleep(2 * scenarios.ShowEvery)
		c.all = []int{1, 2}
		c.eraseEverywhere()
		return !c.recallable()
	}, taetest.WithTAE3())
}

// n3 had held the epoch's destruction, and is restored. Then the others erase it.
func TestGameRestoreKeepsHolds(t *testing.T) {
	for _, kind := range []string{"directory", "shares"} {
		t.Run(kind, func(t *testing.T) {
			archiveGame(t, func(c *retiring, control bool) bool {
				c.order(admin.Erasure{Cancel: true}, 3)
				if time.Sleep(backupPass); kind == "directory" {
					c.install(3, c.shipped(3), nil)
				} else {
					file := c.Backup(c.t, 3, true)
					c.Stop(3)
					c.NewDisk(c.t, 3, false)
					_, err := c.Restore(3, file, true)
					c.must(err)
				}
				if control {
					c.must(store.HoldRetired.Done(c.Disk(3)))
					c.must(retire.RestoreHolds(c.sealer(3).Records(), nil))
				}
				c.Start(3)
				time.Sleep(backupPass)
				c.must(c.writer(3).Confirm(c.shipped(3).Node.Code))
				c.Destroy(c.t, 1, 1, 2)
				time.Sleep(time.Minute)
				return c.holders() == 0
			})
		})
	}
}

func TestGameRecallForOthers(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		other := c.Client("other").Keyset("default")
		scenarios.MustOpen(c.t, other, c.object, "before the erasure") // so it has the certificate
		c.eraseEverywhere()
		named := []string{"app", "billing"} // billing may only encrypt
		if control {
			named = append(named, "other")
		}
		for _, i := range c.all {
			_, err := c.recallFrom(i, i, named...)
			c.must(err)
		}
		if _, err := c.Client("billing").Keyset("default").Decrypt(c.t.Context(), c.object, nil); !errors.Is(err, client.ErrDenied) {
			c.t.Errorf("got %v, want a named client without the right denied", err)
		}
		_, err := other.Decrypt(c.t.Context(), c.object, nil)
		return err == nil
	}, taetest.WithClient("other", taetest.Rights{Encrypt: true, Decrypt: true, Rotate: true}))
}

// A member that has lost its files asks for a repair while the others recall the epoch. In the
// control they have not erased it.
func TestGameRepairOfRecalledEpoch(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		key := c.share(3)
		if !control {
			c.eraseEverywhere()
			c.recall(1, 2)
			if got := len(c.CertificatesAt(c.t, 1)); got != 1 {
				c.t.Errorf("n1 lists %d certificates, want only the active one", got)
			}
		}
		c.Lose(c.t, 3)
		c.mustAct(c.Node(3).Repair("default"))
		for range 60 {
			time.Sleep(time.Second)
			_, _ = c.Node(1).AcceptFrom("n3", "default", false)
			_, _ = c.Node(2).AcceptFrom("n3", "default", false)
		}
		c.Serves(c.t, 2, 1, 3)
		return c.stolen(3, key)
	})
}

func TestRecallRestartsWaitsAndEndsAtRestart(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		c.mustAct(c.Node(1).Rotate("default"))
		c.Serves(c.t, 3, 1, c.all...)
		c.must(c.keeper(1).Schedule(c.t.Context(), "default", 2, admin.Erasure{After: destroyWait}))
		c.recall(1, 2, 3)
		if c.keeper(3).MayFollow(c.id, 2) {
			c.t.Error("auto_accept may destroy an epoch during the recall")
		}
		c.Stop(3)
		c.Stop(1)
		c.Start(1)
		if d := c.Node(1).List()[1].Destruction; d == nil || !strings.Contains(d.Reason, "epoch 1 was recalled") || c.Opens(c.t, c.object) {
			c.t.Fatalf("got destruction %v, want it restarted and the recall over", d)
		}
	})
}

// What the members send for a recalled epoch must not pass for a certificate. In the control
// they sign it.
func TestGameDescriptionAsCertificate(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		c.eraseEverywhere()
		c.changeMembers()
		c.recall(1, 2)
		active := c.CertificateAt(c.t, 1, "default")
		_, err := protocol.OpenAnswer(c.Node(1).Handle(c.t.Context(), protocol.Caller{Key: [32]byte(c.Config.Clients["app"])}, protocol.KeysetsRequest("default", 1)))
		refusal, _ := errors.AsType[*protocol.Refusal](err)
		d, err := description.Parse(refusal.Certificate, &active.Terms, 1)
		c.must(err)
		shown := refusal.Certificate
		if control {
			for _, i := range c.all {
				d.Signatures = append(d.Signatures, d.Sign(c.Nodes[i].Key))
			}
			shown = d.Append(nil)
		}
		cert, err := protocol.ParseCertificate(shown)
		return err == nil && cert.Verify(active.Members) == nil
	})
}

// Byzantine members describe an epoch that nobody has recalled. They win if the client uses it.
func TestGameForgedDescription(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		c.eraseEverywhere()
		c.changeMembers()
		active := c.CertificateAt(c.t, 1, "default")
		made := *active
		made.Epoch = 1
		forged := (&protocol.Refusal{Code: protocol.CodeUnknownEpoch, Certificate: description.Encode(description.Of(&made, &active.Terms))}).Append(nil)
		liars := []int{1, 3} // n3 is no longer a member
		if control {
			liars = append(liars, 2)
		}
		var used atomic.Bool
		for _, i := range append(c.all, 3) {
			n := c.Node(i)
			c.Network.Restart(i, func(ctx context.Context, from netsim.Caller, req []byte) []byte {
				if protocol.RequestOp(req) == protocol.OpDecrypt {
					used.Store(true)
				}
				if slices.Contains(liars, i) && bytes.Equal(req, protocol.KeysetsRequest("default", 1)) {
					return bytes.Clone(forged)
				}
				return n.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
			})
		}
		if c.Opens(c.t, c.object) {
			c.t.Error("the object opened")
		}
		return used.Load()
	})
}

// n2 has moved to the index of n3, which has left. With that node's file it would have seen t
// shares. In the control, the newcomer n4 is at that index.
func TestGameSecondShareByRecall(t *testing.T) {
	scenarios.SkipIfShort(t)
	archiveGame(t, func(c *retiring, control bool) bool {
		c.wantRefusal(second(c.recallFrom(1, 1, "app")), "not destroyed here")
		c.eraseEverywhere()
		members := []int{1, 4, 2}
		if control {
			members = []int{1, 2, 4}
		}
		c.Reshare("default", 2, members...)
		c.wantRefusal(second(c.recallFrom(1, 3, "app")), "this node is member 1")
		file, err := c.epochFile(3, 1)
		c.must(err)
		c.wantRefusal(second(c.backupsOf(members[2]).Recall(c.t.Context(), admin.RecallOrder{File: file, Clients: []string{"app"}, For: time.Hour})), "--predecessor")
		_, err = c.recallFrom(members[2], 3, "app")
		return err == nil
	}, taetest.WithTAE3())
}

func second(_ admin.Recall, err error) error { return err }

// An application is pointed at a separate cluster by mistake. The control is a full restore.
func TestGameSeparateClusterEncrypts(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		c.Reshare("default", 2, 1, 2, 3) // so that the certificate of epoch 1 is born retired
		c.eraseEverywhere()
		copies := map[int]*backupdir.Copy{1: c.shipped(1), 2: c.shipped(2)}
		c.restoreAll(copies)
		for i, from := range copies {
			if id, err := from.Find("default", 1); !control {
				c.must(err)
				c.install(i, from, &id)
				c.backupDisk(i).mounted().Break(syscall.EIO)
				c.Start(i)
			}
		}
		if opens := c.Opens(c.t, c.object); opens == control {
			c.t.Errorf("control %v: the archived epoch decrypts: %v", control, opens)
		}
		_, err := c.Client("app").Keyset("default").Encrypt(c.t.Context(), nil, nil)
		return err == nil
	}, taetest.WithTAE3())
}
