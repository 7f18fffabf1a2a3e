//go:build system

package retirement

import (
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/retire"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/taetest"
)

// lossGame plays twice. The forgotten object must survive, and must be lost in the control,
// where play takes away what the rule relies on.
func lossGame(t *testing.T, n int, play func(c *retiring, control bool), opts ...taetest.Option) {
	for _, control := range []bool{false, true} {
		retiringTest(t, n, func(c *retiring) {
			if play(c, control); c.survives() == control {
				c.t.Errorf("control %v: the object survived: %v", control, control)
			}
		}, opts...)
	}
}

// survives reports whether the object decrypts once the operators reopen what is left.
func (c *retiring) survives() bool {
	for _, i := range c.all {
		_ = c.keeper(i).SetDisabled("default", false)
		_, _ = c.Node(i).CloseEpoch("default", 1, true)
	}
	return c.Opens(c.t, c.object)
}

// offline stops all nodes, lets f change each directory, and starts them.
func (c *retiring) offline(f func(i int)) {
	for _, i := range c.all {
		c.crash(i)
	}
	for _, i := range c.all {
		f(i)
	}
	for _, i := range c.all {
		c.Start(i)
	}
	time.Sleep(5 * time.Second)
}

func (c *retiring) sealer(i int) *store.Sealer {
	s, err := store.OpenSealer(c.Disk(i), secret.Copy(clusterstate.Passphrase))
	c.must(err)
	return s
}

func (c *retiring) editFile(i int, file, pattern, replacement string) {
	content, err := c.sealer(i).Read(file)
	c.must(err)
	c.must(c.sealer(i).Write(file, secret.New(regexp.MustCompile(pattern).ReplaceAll(content.Expose(), []byte(replacement)))))
}

func (c *retiring) usageFile() string { return usage.Dir + "/" + c.id.String() }

func TestGameDistantMembers(t *testing.T) {
	t.Parallel()
	holding := regexp.MustCompile(`"holding":\{.*?\},`)
	lossGame(t, 4, func(c *retiring, control bool) {
		c.schedule()
		c.With(func() { c.Opens(c.t, c.object) }, 1, 2)
		if r := c.keeper(3).Usage.Record(c.id); r.Activity(1).Holding.Items != 0 {
			c.t.Fatal("node 3 saw the read")
		}
		for i := 1; control && i <= 2; i++ { // each node goes by its own record
			c.forgeUsage(i, func(response []byte) []byte { return holding.ReplaceAll(response, nil) })
		}
		time.Sleep(2 * destroyWait)
	})
}

func TestGameCrashAfterRefusal(t *testing.T) {
	t.Parallel()
	lossGame(t, 3, func(c *retiring, control bool) {
		c.schedule()
		c.Opens(c.t, c.object)
		c.schedule() // so the next refusal is the first of its wait only
		time.Sleep(5 * time.Second)
		for i := 1; control && i <= 3; i++ {
			c.Disk(i).Break(syscall.EIO)
		}
		c.Opens(c.t, c.object)
		c.offline(func(int) {})
		time.Sleep(2 * destroyWait)
	})
}

func TestGameLostUsageRecord(t *testing.T) {
	t.Parallel()
	lossGame(t, 3, func(c *retiring, control bool) {
		c.offline(func(i int) {
			if control { // an empty record that claims to be complete
				c.editFile(i, c.usageFile(), `\[.*\]`, "[]")
			} else {
				c.must(c.Disk(i).Remove(c.usageFile()))
			}
		})
		c.cycle(cleanReport("app"))
	}, unattended)
}

func TestGameForgottenStore(t *testing.T) {
	t.Parallel()
	lossGame(t, 4, func(c *retiring, control bool) {
		c.offline(func(int) {}) // the writer must outlast a crash
		r := cleanReport("app")
		if control {
			r.Transient = []string{"billing"}
		}
		c.cycle(r)
	}, unattended)
}

func TestGameHastyMember(t *testing.T) {
	t.Parallel()
	year := regexp.MustCompile(`"now":"2000`)
	lossGame(t, 3, func(c *retiring, control bool) {
		c.schedule()
		c.forgeUsage(3, func(response []byte) []byte { return year.ReplaceAll(response, []byte(`"now":"2030`)) })
		c.Destroy(c.t, 1, 3)
		if control { // one node takes its word that the wait is over
			c.Destroy(c.t, 1, 2)
		}
		time.Sleep(destroyWait / 2)
	})
}

func TestGameClockJump(t *testing.T) {
	t.Parallel()
	for _, pass := range []func(c *retiring, i int){
		func(c *retiring, i int) { c.SetClock(i, 10*destroyWait) },
		func(*retiring, int) { time.Sleep(10 * destroyWait) }, // switched off
	} {
		lossGame(t, 3, func(c *retiring, control bool) {
			c.schedule()
			c.offline(func(i int) {
				if pass(c, i); control { // the date alone counts
					c.editFile(i, retire.ScheduleFile, `"running_ns":\d+`, `"running_ns":2400000000000`)
				}
			})
			time.Sleep(destroyWait / 2)
		})
	}
}

func TestGameHoldBindsUnattended(t *testing.T) {
	t.Parallel()
	cancel := func(c *retiring, i int) { c.order(admin.Erasure{Cancel: true}, i) }
	reopen := func(c *retiring, i int) { _, _ = c.Node(i).CloseEpoch("default", 1, true) }
	lose := func(c *retiring, i int) { c.crash(i); c.must(c.Disk(i).Remove(retire.ScheduleFile)); c.Start(i) }
	for _, hold := range []func(*retiring, int){cancel, reopen, lose} {
		lossGame(t, 3, func(c *retiring, control bool) {
			c.report(cleanReport("billing"))
			hold(c, 1) // and the other two could end the epoch without it
			c.offline(func(i int) {
				if control {
					c.editFile(i, retire.ScheduleFile, `\[.*\]`, "[]")
				}
			})
			c.cycle(cleanReport("billing"))
		}, unattended)
	}
}

func TestGameHoldBindsAutoAccept(t *testing.T) {
	t.Parallel()
	for order, want := range map[admin.Erasure]int{{Cancel: true}: 2, {After: destroyWait}: 2, {}: 0} {
		retiringTest(t, 4, func(c *retiring) {
			if want > 0 {
				c.order(order, 3, 4)
			}
			c.Destroy(c.t, 1, 1, 2)
			c.wantHolders(destroyWait/2, want)
		})
	}
}

func TestGameRestoredSchedule(t *testing.T) {
	t.Parallel()
	lossGame(t, 3, func(c *retiring, control bool) {
		c.schedule()
		c.offline(func(i int) { // any later read or cancellation is not in the backups
			if c.ReplaceDisk(i, c.Disk(i).Copy()); control {
				c.must(store.Mark(c.sealer(i)))
			}
		})
		time.Sleep(2 * destroyWait)
	})
}

// The object reaches a store during the wait, behind the cursor of a long pass.
func TestGameFinalReport(t *testing.T) {
	t.Parallel()
	lossGame(t, 3, func(c *retiring, control bool) {
		r := cleanReport("billing")
		c.report(r)
		time.Sleep(destroyWait + time.Minute)
		if !control { // which dates the pass by its end
			r.Duration = destroyWait
		}
		c.report(r)
	}, unattended)
}

func TestGameEncryptionHoldsDeletion(t *testing.T) {
	t.Parallel()
	lossGame(t, 3, func(c *retiring, control bool) {
		c.scheduleDeletion()
		time.Sleep(5 * time.Second)
		_, _ = c.Client("billing").Keyset("default").Encrypt(c.t.Context(), nil, nil)
		c.offline(func(i int) {
			if control {
				c.editFile(i, c.usageFile(), `,"other":\{.*?\}`, "")
			}
		})
		time.Sleep(2 * destroyWait)
	})
}

// Here the adversary wants the object back: it restores t backups and forces them to serve.
func TestGameTombstone(t *testing.T) {
	t.Parallel()
	for _, control := range []bool{false, true} {
		retiringTest(t, 4, func(c *retiring) {
			third, fourth := c.StoppedCopy(3), c.StoppedCopy(4)
			c.scheduleDeletion()
			c.wantHolders(destroyWait+time.Minute, 0)
			c.Stop(4)
			if control {
				c.Lose(c.t, 1)
				c.Lose(c.t, 2)
			}
			c.Swap(3, third)
			c.Swap(4, fourth)
			for _, i := range c.all {
				_, _ = c.Node(i).Serve("default")
				_, _ = c.Node(i).Repair("default")
			}
			time.Sleep(time.Minute)
			if c.survives() != control {
				c.t.Errorf("control %v: the keyset came back: %v", control, !control)
			}
		})
	}
}

// A clean report that is repeated must not replace that of a later pass, which found the object.
func TestGameRepeatedReport(t *testing.T) {
	t.Parallel()
	lossGame(t, 3, func(c *retiring, control bool) {
		clean, found := cleanReport("billing"), cleanReport("billing")
		found.Stores[0].Verdict = storereport.LeftBehind
		c.report(clean)
		time.Sleep(2 * destroyWait)
		c.report(found)
		if !control {
			clean.Duration = time.Minute
		}
		c.report(clean)
	}, unattended)
}
