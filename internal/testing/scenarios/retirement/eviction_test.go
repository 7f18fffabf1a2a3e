//go:build system

package retirement

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

// An erasure is the destruction of epoch 1, or the deletion of the keyset.
type erasure struct {
	order   func(c *retiring, e admin.Erasure, nodes ...int)
	finish  func(c *retiring, node int) // does what command does
	command string
}

var erasures = map[string]erasure{
	"epoch":  {(*retiring).order, func(c *retiring, i int) { c.destroyNow(1, i) }, "tae-node keyset destroy default --epoch 1 --now"},
	"keyset": {(*retiring).orderDeletion, func(c *retiring, i int) { c.orderDeletion(atOnce, i) }, "tae-node keyset delete default --now"},
}

// interrupt has only n3 finish an erasure before n4 is lost.
func (c *retiring) interrupt(e erasure) {
	e.finish(c, 3)
	c.Stop(4)
	time.Sleep(time.Minute)
}

// advisesHaste reports whether n1's refusal of the replacement advises --now without first saying to move the objects.
func (c *retiring) advisesHaste(e erasure) bool {
	c.t.Helper()
	err := c.beginSwap(1)
	if !errors.Is(err, admin.ErrUsage) || !strings.HasSuffix(err.Error(), "run on n1:\n    "+e.command) {
		c.t.Fatalf("got %v, want a refusal that ends with %q", err, e.command)
	}
	return !strings.Contains(err.Error(), "first move")
}

// The faulty n3 erases keys that are still needed, so that another operator is told to do the same.
// In the control, n1's own wait runs, and nothing speaks against it.
func TestGameErasureProvokesHastyAdvice(t *testing.T) {
	t.Parallel()
	wait := admin.Erasure{After: destroyWait}
	read := func(c *retiring) {
		if _, err := c.Client("app").Keyset("default").Decrypt(c.t.Context(), c.object, nil); err == nil {
			c.t.Fatal("got a plaintext, want a refusal during the wait")
		}
	}
	for situation, prepare := range map[string]func(c *retiring, e erasure){
		"control":  func(c *retiring, e erasure) { e.order(c, wait, 1) },
		"no order": func(*retiring, erasure) {},
		"held by a read": func(c *retiring, e erasure) {
			e.order(c, wait, 1)
			read(c)
			time.Sleep(time.Minute)
		},
		"a read since the last review": func(c *retiring, e erasure) {
			e.order(c, wait, 1)
			time.Sleep(time.Second)
			read(c)
		},
		"held only on another member": func(c *retiring, e erasure) {
			e.order(c, wait, 2)
			read(c)
			time.Sleep(time.Minute)
			e.order(c, wait, 1)
		},
		"cancelled by another operator": func(c *retiring, e erasure) {
			e.order(c, wait, 1, 2)
			e.order(c, admin.Erasure{Cancel: true}, 2)
		},
		"a member that stays is silent": func(c *retiring, e erasure) {
			e.order(c, wait, 1)
			c.Stop(2)
		},
	} {
		for name, e := range erasures {
			t.Run(situation+"/"+name, func(t *testing.T) {
				retiringTest(t, 5, func(c *retiring) {
					c.interrupt(e)
					prepare(c, e)
					if won := c.advisesHaste(e); won != (situation == "control") {
						c.t.Errorf("the adversary has won: %v", won)
					}
				}, withSpare...)
			})
		}
	}
}

// Only the first operator's wait has ended when n4 is lost. One more operator follows the advice.
func TestReplacementAfterFirstErasure(t *testing.T) {
	t.Parallel()
	for name, e := range erasures {
		t.Run(name, func(t *testing.T) {
			scenarios.Suites(t, func(t *testing.T, suite ...taetest.Option) {
				c := newRetiring(t, 5, slices.Concat(withSpare, suite)...)
				c.Create("other")
				c.followOrders(false)
				e.order(c, admin.Erasure{After: destroyWait}, 1, 2)
				c.interrupt(e)
				if !c.advisesHaste(e) {
					t.Error("got the advice to move objects, want only the command")
				}

				e.finish(c, 1)
				time.Sleep(time.Minute)
				c.swap()
			})
		})
	}
}

// After a replacement, no usage record covers the epoch, so its unattended wait would never end.
func TestEvictionTakesOverUnattendedWait(t *testing.T) {
	t.Parallel()
	retiringTest(t, 5, func(c *retiring) {
		c.report(cleanReport("billing"))
		time.Sleep(time.Minute)
		c.wantState(1, admin.DestructionScheduled, "")

		c.swap()
		time.Sleep(time.Minute)
		c.evict(1, false, c.all...)
		c.wantHolders(0, 0)
	}, slices.Concat(withSpare, []taetest.Option{unattended})...)
}
