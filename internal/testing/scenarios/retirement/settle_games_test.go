//go:build system

package retirement

import (
	"context"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/archives"
	"github.com/tae/tae/internal/node/retire"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

// These tests are about what the nodes settle without an operator.

// restoreFromBackup replaces a node by its latest backup, whose key its operator then confirms.
func (c *retiring) restoreFromBackup(i int) {
	c.t.Helper()
	c.install(i, c.shipped(i), nil)
	c.Start(i)
	time.Sleep(time.Minute)
	c.must(c.writer(i).Confirm(c.shipped(i).Node.Code))
}

// passWith reports a clean pass that has rotated these objects.
func (c *retiring) passWith(objects ...[]byte) {
	c.t.Helper()
	time.Sleep(2 * time.Second)
	if len(objects) > 0 {
		c.MoveAll(c.t, objects)
	}
	c.report(cleanReport("billing"))
}

// forgetArchive makes a member tell the others that it has no confirmed backup key.
func (c *retiring) forgetArchive(i int) {
	confirmed := regexp.MustCompile(`"archives":true`)
	c.forgeUsage(i, func(response []byte) []byte {
		return confirmed.ReplaceAll(response, []byte(`"archives":false`))
	})
}

func TestOneLostRecordNeedsNoOperator(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(c *retiring){
		"a move":    func(c *retiring) { c.move(3) },
		"a restore": func(c *retiring) { c.restoreFromBackup(3) },
		"a replacement": func(c *retiring) {
			c.Stop(3)
			c.changeMembers()
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
				c := newArchiving(t, append(opts, unattended)...)
				c.report(cleanReport("billing"))
				time.Sleep(destroyWait / 2)
				lose(c)
				c.report(cleanReport("billing"))
				c.wantHolders(destroyWait/2, 3) // the wait has begun anew
				if r := c.review(1); len(r.Elsewhere) > 0 {
					t.Errorf("got %+v, want no member to be summoned", r)
				}

				c.cycle(cleanReport("billing"))
				c.wantHolders(time.Minute, 0)
			})
		})
	}
}

// Only n2 and n3 have seen the writer, and both are restored. Acknowledging the first loss says nothing of the second.
func TestGameLostRecordsHideWriter(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		c.With(func() { scenarios.MustSeal(c.t, c.Client("cache").Keyset("default")) }, 2, 3)
		r := cleanReport("billing")
		r.Epoch = c.Rotate("default")
		time.Sleep(backupPass)

		c.restoreFromBackup(3)
		c.acknowledge(1, 3)
		c.restoreFromBackup(2)
		if control {
			c.acknowledge(c.all...)
		}
		c.cycle(r)
		time.Sleep(time.Minute)
		_, kept := c.holding(1).Retired[2]
		return !kept
	}, unattended, taetest.WithTAE3(), taetest.WithClient("cache", taetest.Rights{Encrypt: true}))
}

func TestResizeEndsWitnesses(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.Reshare("default", 2, 1, 2, 3, 4)
		c.Reshare("default", 2, 1, 2, 3)
		c.move(3)
		c.cycle(cleanReport("billing"))
		c.wantHolders(time.Minute, 3)
		c.wantState(1, admin.DestructionBlocked, "writers are unknown")

		c.acknowledge(c.all...)
		c.cycle(cleanReport("billing"))
		c.wantHolders(time.Minute, 0)
	}, unattended, taetest.WithTAE3())
}

// n3 keeps its record while n4 has its place, so it misses the writes of that time.
func TestReturningMemberIsNoWitness(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.Reshare("default", 2, 1, 2, 4)
		c.Reshare("default", 2, 1, 2, 3)
		for i, want := range map[int]bool{1: true, 3: false} {
			if got := c.keeper(i).Usage.Record(c.id).Witness; got.Saw(2, 3, 2) != want {
				c.t.Errorf("n%d: got %+v, want a witness: %v", i, got, want)
			}
		}
	}, taetest.WithTAE3())
}

func TestWitnessesAwaitAConfirmedBackupKey(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.install(3, c.shipped(3), nil)
		c.Start(3)
		time.Sleep(time.Minute)
		c.cycle(cleanReport("billing"))
		c.wantHolders(time.Minute, 3)
		c.wantState(1, admin.DestructionBlocked, "backup key is confirmed on n3")

		c.must(c.writer(3).Confirm(c.shipped(3).Node.Code))
		c.cycle(cleanReport("billing"))
		c.wantHolders(time.Minute, 0)
	}, unattended)
}

func TestNothingIsSettledWithoutArchives(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(c *retiring){
		"a lost record": func(c *retiring) { c.move(3) },
		"a read": func(c *retiring) {
			c.holdByRead()
			c.passWith(c.object)
		},
	} {
		for _, allArchive := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				archiveTest(t, func(c *retiring) {
					if !allArchive {
						c.forgetArchive(2)
					}
					c.report(cleanReport("billing"))
					event(c)
					c.cycle(cleanReport("billing"))
					time.Sleep(time.Minute)
					if _, kept := c.holding(1).Retired[1]; kept == allArchive {
						t.Errorf("all archive: %v: got the epoch kept: %v", allArchive, kept)
					}
				}, unattended)
			})
		}
	}
}

func TestPassAnswersARead(t *testing.T) {
	t.Parallel()
	scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
		c := newArchiving(t, opts...)
		c.report(cleanReport("billing"))
		c.order(admin.Erasure{After: destroyWait, WithoutBackup: true}, c.all...)
		time.Sleep(destroyWait / 2)
		c.holdByRead()
		if !c.destruction(1).AwaitsPass {
			t.Errorf("got %+v, want a hold that awaits a pass", c.destruction(1))
		}

		c.passWith(c.object)
		c.wantState(1, admin.DestructionScheduled, "a pass has rotated what was read")
		c.order(admin.Erasure{After: destroyWait, Restart: true}, 1) // as a script does after its pass
		c.wantHolders(destroyWait-time.Minute, 3)
		c.wantHolders(2*time.Minute, 0)
		if !c.recallable() {
			t.Error("the new wait has ended without an archive")
		}
	})
}

// The object that is read is in no listed store. A later pass rotates another one. In the control, that is the next pass.
func TestGamePassAnswersOnlyItsOwnRead(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		c.report(cleanReport("billing"))
		c.holdByRead()
		if !control {
			c.passWith()
		}
		c.passWith(c.object) // a copy
		c.cycle(cleanReport("billing"))
		time.Sleep(time.Minute)
		return c.holders() == 0
	}, unattended)
}

// n3 claims that a pass has rotated an object. In the control, n2 does too.
func TestGameOneMemberAnswersNoRead(t *testing.T) {
	now := regexp.MustCompile(`"now":("[^"]*")`)
	archiveGame(t, func(c *retiring, control bool) bool {
		c.report(cleanReport("billing"))
		c.schedule()
		c.holdByRead()
		liars := []int{3}
		if control {
			liars = []int{2, 3}
		}
		for _, i := range liars {
			c.forgeUsage(i, func(response []byte) []byte { return now.ReplaceAll(response, []byte(`"now":$1,"rotated_in_pass":$1`)) })
		}
		c.passWith()
		return c.destruction(1).State != admin.DestructionHeld
	})
}

// The original of n3 has seen a read, which n1 still holds. In the control, the operator of n3 orders it again.
func TestGameCopiedWaitHeedsHolds(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		c.schedule()
		c.move(3)
		c.offline(func(i int) {
			if i == 1 {
				c.editFile(i, retire.ScheduleFile, `"after_ns"`, `"hold":"used by client app at n3","after_ns"`)
			}
		})
		c.order(admin.Erasure{After: 100 * destroyWait}, 2)
		if control {
			c.order(admin.Erasure{After: destroyWait}, 3)
		}
		time.Sleep(2 * destroyWait)
		_, kept := c.holding(3).Retired[1]
		return !kept
	})
}

func TestEvictionTakesOverACopiedWait(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) { // without archives, no witness covers the epoch
		c.schedule()
		c.move(2)
		c.move(3)
		c.wantState(3, admin.DestructionPostponed, "writers are unknown")
		c.order(admin.Erasure{After: destroyWait, KeepHold: true}, c.all...)
		c.wantHolders(2*destroyWait, 0)
	})
}

// n3 is restored from before its operator's cancellation. In the control, that operator had ordered it again.
func TestGameRestoreForgetsCancellation(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		c.report(cleanReport("billing"))
		earlier := c.shipped(3)
		c.order(admin.Erasure{Cancel: true}, 3)
		time.Sleep(time.Minute)
		if control {
			c.order(admin.Erasure{After: destroyWait}, 3)
			time.Sleep(time.Minute)
		}

		c.install(3, earlier, nil)
		c.Start(3)
		time.Sleep(time.Minute)
		c.must(c.writer(3).Confirm(c.shipped(3).Node.Code))
		c.cycle(cleanReport("billing"))
		time.Sleep(time.Minute)
		return c.holders() == 0
	}, unattended)
}

// n1 recalls epoch 1 while the wait for epoch 2 ends. In the control, n2 and n3 do not see that.
func TestGameEndOfRecall(t *testing.T) {
	stop := regexp.MustCompile(`"stop":"[^"]*"`)
	archiveGame(t, func(c *retiring, control bool) bool {
		c.eraseEverywhere()
		r := cleanReport("billing")
		r.Epoch = c.Rotate("default")
		c.report(r)
		if control {
			c.forgeUsage(1, func(response []byte) []byte { return stop.ReplaceAll(response, []byte(`"stop":""`)) })
		}

		c.recall(1) // for five minutes
		time.Sleep(destroyWait)
		c.report(r)
		time.Sleep(destroyWait / 2)
		_, kept := c.holding(2).Retired[2]

		c.cycle(r)
		c.awaitQuietErasure(2)
		return !kept
	}, unattended)
}

// billing writes again after its store is gone. In the control, the inventory only lists an empty store for it.
func TestGameWriterOfGoneStore(t *testing.T) {
	t.Parallel()
	for _, control := range []bool{false, true} {
		retiringTest(t, 3, func(c *retiring) {
			r := cleanReport("app")
			r.Stores = append(r.Stores, storereport.Store{Name: "old", Writers: []string{"billing"}, Verdict: storereport.Clean, Gone: !control})
			c.cycle(r)
			c.wantHolders(time.Minute, 0)

			scenarios.MustSeal(c.t, c.Client("billing").Keyset("default"))
			c.offline(func(int) {})
			r.Epoch = c.Rotate("default")
			c.cycle(r)
			time.Sleep(time.Minute)
			if _, kept := c.holding(1).Retired[2]; kept == control {
				c.t.Errorf("control %v: the epoch of the new object was kept: %v", control, kept)
			}
		}, unattended)
	}
}

func TestGoneStoreMayLeaveTheInventory(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		r, old := cleanReport("app"), storereport.Store{Name: "old", Writers: []string{"billing"}, Verdict: storereport.Clean, Current: 9, Steady: true}
		with := func(s storereport.Store) storereport.Report {
			extended := r
			extended.Stores = append(slices.Clone(r.Stores), s)
			return extended
		}
		first := with(old)
		first.Epoch = 1
		c.report(first)
		c.cycle(r) // a missing entry gives up nothing
		c.wantHolders(time.Minute, 3)

		c.report(with(storereport.Store{Name: old.Name, Writers: old.Writers, Verdict: storereport.Clean, Gone: true}))
		c.cycle(r)
		c.wantHolders(time.Minute, 0)
	}, unattended)
}

func TestRevokedWriterKeepsItsEpoch(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		c.removeClient("billing")
		c.cycle(cleanReport("app"))
		c.wantHolders(time.Minute, 3)
		c.wantState(1, admin.DestructionBlocked, "billing")
		if plan := c.planEviction(1, 1, false); len(plan.Epochs) > 0 {
			c.t.Errorf("got %+v, want the epoch skipped", plan)
		}
	}, unattended)
}

// A reshare leaves no mark on the certificate, so only the record of former members tells.
func TestExposedEpochNeverDrains(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		r := cleanReport("billing")
		logs := &r.Stores[0]
		logs.Verdict, logs.LeftBehind, logs.Oldest = storereport.LeftBehind, 1, 1
		logs.Epochs = []uint16{1}
		logs.Expiries = map[uint16]int64{1: time.Now().Add(90 * 24 * time.Hour).UnixMilli()}
		c.report(r)
		c.wantState(1, admin.DestructionDraining, "expire")

		c.all = []int{1, 2, 4}
		c.Reshare("default", 2, c.all...)
		c.report(r)
		c.wantState(1, admin.DestructionPending, "expire")
	}, unattended, taetest.WithTAE3())
}

// n4 replaces n3, and n5 then replaces n2. So n5 has no record of n3.
func TestLaterMemberHearsOfFormerOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRetiring(t, 5, taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2), taetest.WithTAE3())
		c.Reshare("default", 2, 1, 2, 4)
		c.Reshare("default", 2, 1, 4, 5)
		stageAt := func(ask func(*archives.Backups, context.Context, string) (admin.Exposure, error)) admin.Stage {
			e, err := ask(c.backupsOf(5), t.Context(), "n3")
			c.must(err)
			return e.Keysets[0].Stage
		}

		if got := stageAt((*archives.Backups).Exposure); got != admin.StageNoNewEpoch {
			t.Errorf("got %v by the word of t members, want %v", got, admin.StageNoNewEpoch)
		}
		c.Stop(4)
		if shown, toRenew := stageAt((*archives.Backups).Exposure), stageAt((*archives.Backups).ExposureToRenew); shown != admin.StageUnknown || toRenew != admin.StageNoNewEpoch {
			t.Errorf("got %v and %v by the word of one, want %v and %v", shown, toRenew, admin.StageUnknown, admin.StageNoNewEpoch)
		}
		c.Start(4)
		_, err := c.Node(5).Rotate("default")
		c.must(err)
		c.must(c.AwaitEpoch(5, "default", 3, time.Minute))
		if got := stageAt((*archives.Backups).ExposureToRenew); got != admin.StageHeld {
			t.Errorf("after a new epoch: got %v, want %v", got, admin.StageHeld)
		}
	})
}

// n1 and n2 are restored, and may have missed a time in which n5 had the keyset.
func TestGameRestoredMembersClearFormerOne(t *testing.T) {
	t.Parallel()
	for _, control := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newRetiring(t, 5, taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2), taetest.WithTAE3())
			c.Reshare("default", 2, 1, 2)
			c.Reshare("default", 2, 1, 2, 3, 4)
			one, two := c.StoppedCopy(1), c.StoppedCopy(2)
			c.Stop(3)
			c.Swap(1, one)
			c.Swap(2, two)
			if control { // they rely on their own state
				for _, i := range []int{1, 2} {
					_, err := c.Node(i).Serve("default")
					c.must(err)
				}
			}
			time.Sleep(time.Minute)

			e, err := c.backupsOf(4).Exposure(t.Context(), "n5")
			c.must(err)
			if cleared := len(e.Keysets) == 0; cleared != control {
				t.Errorf("control %v: got %+v", control, e.Keysets)
			}
		})
	}
}

func TestLaterMemberHearsOfStranger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRetiring(t, 5, taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2), taetest.WithTAE3())
		c.Reshare("default", 2, 1, 2)
		c.Reshare("default", 2, 1, 2, 4)
		listed := func() []admin.KeysetExposure {
			e, err := c.backupsOf(4).Exposure(t.Context(), "n5")
			c.must(err)
			return e.Keysets
		}

		if got := listed(); len(got) != 0 {
			t.Errorf("got %+v, although t members know that n5 never had the keyset", got)
		}
		c.Stop(2)
		if got := listed(); len(got) != 1 || got[0].Stage != admin.StageUnknown {
			t.Errorf("got %+v by the word of one member, want the stage %v", got, admin.StageUnknown)
		}
	})
}
