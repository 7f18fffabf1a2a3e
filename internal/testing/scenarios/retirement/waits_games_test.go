//go:build system

package retirement

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/admin"
)

var (
	longWait     = admin.Erasure{After: 10 * destroyWait}
	waitingField = regexp.MustCompile(`"waiting_ns":\d+,?`)
)

func withoutWait(response []byte) []byte {
	return bytes.ReplaceAll(waitingField.ReplaceAll(response, nil), []byte(",}"), []byte("}"))
}

// hideWaits makes some nodes leave their waits out of their responses.
func (c *retiring) hideWaits(nodes ...int) {
	for _, i := range nodes {
		c.forgeUsage(i, withoutWait)
	}
}

func (c *retiring) deleters() (nodes []int) {
	return slices.DeleteFunc(slices.Clone(c.all), func(i int) bool { return !c.deleted(i) })
}

// The deletion has enough orders without that of n4.
func TestGameShortWaitsOvertakeLongOne(t *testing.T) {
	t.Parallel()
	ordersGame(t, func(c *retiring, control bool) bool {
		if control {
			c.hideWaits(4)
		}
		c.orderDeletion(longWait, 4)
		c.orderDeletion(afterWait, 1, 2, 3)
		time.Sleep(time.Until(c.deletion(4).Due) - time.Minute)
		if len(c.deleters()) > 0 {
			return true
		}
		c.orderDeletion(cancellation, 4)
		time.Sleep(3 * destroyWait)
		return len(c.deleters()) > 0
	})
}

// The long wait of n4 is held, and the others have enough orders without it.
func TestGameHoldHastensDeletion(t *testing.T) {
	t.Parallel()
	for name, hold := range map[string]func(c *retiring){
		"read": func(c *retiring) {
			if _, err := c.Client("app").Keyset("default").Decrypt(c.t.Context(), c.object, nil); err == nil {
				c.t.Fatal("an object of a disabled keyset decrypts")
			}
			time.Sleep(time.Minute)
		},
		"move": func(c *retiring) { c.move(4) },
	} {
		t.Run(name, func(t *testing.T) {
			ordersGame(t, func(c *retiring, control bool) bool {
				c.orderDeletion(longWait, 4)
				c.orderDeletion(afterWait, 1, 2, 3)
				shown := c.deletion(4).Due
				hold(c)
				if d := c.deletion(4); d.State != admin.DestructionHeld {
					c.t.Fatalf("on n4: got %v, want it held", d)
				}
				if control {
					c.hideWaits(4)
				}

				c.orderDeletion(afterWait, 1, 2, 3)
				time.Sleep(time.Until(shown) - time.Minute)
				early := len(c.deleters()) > 0
				time.Sleep(3 * time.Minute)
				if got := c.deleters(); !slices.Equal(got, []int{1, 2, 3}) {
					c.t.Errorf("after the time shown: got deletions on %v, want n1 to n3", got)
				}
				return early
			})
		})
	}
}

// n1 to n3 have enough orders, and n4 gives none after its restore. It restarts later, which must not prolong its wait.
func TestGameRestoreHastensDeletion(t *testing.T) {
	t.Parallel()
	ordersGame(t, func(c *retiring, control bool) bool {
		c.confirmBackups()
		c.orderDeletion(longWait, 4)
		c.orderDeletion(afterWait, 1, 2, 3)
		shown := c.deletion(4).Due
		time.Sleep(backupPass)

		backup := c.shipped(4)
		c.crash(4)
		c.install(4, backup, nil)
		c.Start(4)
		restored := time.Now()
		if d := c.deletion(4); d == nil || !d.Interrupted() {
			c.t.Fatalf("on n4: got %v, want an interrupted wait", d)
		}
		time.Sleep(destroyWait / 2)
		c.crash(4)
		c.Start(4)
		if control {
			c.hideWaits(4)
		}

		time.Sleep(time.Until(shown) - time.Minute)
		early := len(c.deleters()) > 0
		time.Sleep(time.Until(restored.Add(longWait.After)) + 3*time.Minute)
		if got := c.deleters(); !slices.Equal(got, []int{1, 2, 3}) {
			c.t.Errorf("a whole wait after the restore: got deletions on %v, want n1 to n3", got)
		}
		return early
	}, withBackups)
}

func TestDeletionAwaitsTheLatestWait(t *testing.T) {
	t.Parallel()
	retiringTest(t, 4, func(c *retiring) {
		c.orderDeletion(longWait, 3)
		c.orderDeletion(afterWait, 1, 2)
		latest := c.deletion(3).Due
		expect := func(when string, state admin.DestructionState) {
			c.t.Helper()
			d := c.deletion(1)
			if d == nil || d.State != state || !slices.Contains(d.WaitingFor, "n3") || d.WaitingUntil.Sub(latest).Abs() > time.Minute || !strings.Contains(d.Reason, "runs until") {
				c.t.Fatalf("%s: got %#v, want it %s, with the wait of n3 until %v", when, d, state, latest)
			}
		}
		time.Sleep(destroyWait / 2)
		expect("during its own wait", admin.DestructionScheduled)
		time.Sleep(4 * destroyWait)
		expect("after its own wait", admin.DestructionPostponed)

		c.With(func() {
			time.Sleep(time.Minute)
			if d := c.deletion(1); d.State != admin.DestructionPostponed {
				c.t.Errorf("while n3 is down: got %v, want it postponed", d)
			}
		}, 1, 2, 4)
		time.Sleep(time.Until(c.deletion(3).Due) - time.Minute)
		if got := c.deleters(); len(got) > 0 {
			c.t.Fatalf("before the end of the latest wait: got deletions on %v, want none", got)
		}
		time.Sleep(3 * time.Minute)
		if got := c.deleters(); !slices.Equal(got, []int{1, 2, 3}) {
			c.t.Errorf("after it: got deletions on %v, want n1 to n3", got)
		}
	})
}

// To n1, the order of n3 appears only in the poll that counts the orders.
func TestGameOrderBetweenPolls(t *testing.T) {
	t.Parallel()
	ordersGame(t, func(c *retiring, control bool) bool {
		c.forgeUsage(3, func(response []byte) []byte {
			if control || !bytes.Contains(response, []byte(`"listing"`)) {
				return withoutWait(response)
			}
			return response
		})
		c.orderDeletion(longWait, 3)
		c.orderDeletion(afterWait, 1, 2)
		time.Sleep(3 * destroyWait)
		return c.deleted(1)
	})
}

func TestInventedWaitStopsNoDeletion(t *testing.T) {
	t.Parallel()
	retiringTest(t, 4, func(c *retiring) {
		c.forgeUsage(4, func(response []byte) []byte {
			return bytes.Replace(response, []byte(`"now":`), []byte(`"waiting_ns":9000000000000000000,"now":`), 1)
		})
		c.orderDeletion(afterWait, 1, 2, 3)
		time.Sleep(2 * destroyWait)
		if d := c.deletion(1); d == nil || !slices.Equal(d.WaitingFor, []string{"n4"}) {
			c.t.Fatalf("got %v, want the status to name n4", d)
		}

		c.orderDeletion(atOnce, 1, 2)
		time.Sleep(time.Minute)
		if got := c.deleters(); !slices.Equal(got, []int{1, 2, 3}) {
			c.t.Errorf("after t deletions at once: got deletions on %v, want n1 to n3", got)
		}
	})
}

func TestGameRepeatedListEndsCancellation(t *testing.T) {
	t.Parallel()
	ordersGame(t, func(c *retiring, control bool) bool {
		listed := admin.Erasure{After: destroyWait, KeepHold: true}
		c.orderDeletion(listed, c.all...)
		c.orderDeletion(cancellation, 1)

		listed.KeepHold = !control
		if err := c.keeper(1).Delete(c.t.Context(), "default", listed); errors.Is(err, admin.ErrUsage) == control {
			c.t.Errorf("control %v: the repeated order returns %v", control, err)
		}
		time.Sleep(3 * destroyWait)
		return len(c.deleters()) > 0
	})
}
