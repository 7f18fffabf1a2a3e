//go:build system

package retirement

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/retire"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// manyKeysets is more than a review polls at once.
const manyKeysets = 18

// newManyRetiring returns two nodes whose keysets all have a retired first epoch, and those keysets by ascending ID.
func newManyRetiring(t *testing.T, opts ...taetest.Option) (*retiring, []keysets.Holding) {
	c := newRetiring(t, 2, append(opts, taetest.WithMinEpochAge(0))...)
	for i := range manyKeysets - 1 {
		c.Create(fmt.Sprint("tenant-", i))
		c.Rotate(fmt.Sprint("tenant-", i))
	}
	list := node.ControlOf(c.Node(1)).Keysets.Holdings()
	slices.SortFunc(list, func(a, b keysets.Holding) int { return slices.Compare(a.Terms.Keyset[:], b.Terms.Keyset[:]) })
	return c, list
}

// All waits end together, and n2 sees a read of the last keyset while n1 erases the first. In the
// control, n2's responses are those from before that erasure, as if n1 had asked about all at once.
func TestGameReadDuringManyErasures(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	for _, control := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, list := newManyRetiring(t)
			batch := admin.Batch{Order: admin.Erasure{After: destroyWait}}
			for _, h := range list {
				batch.Targets = append(batch.Targets, admin.Target{Keyset: h.Terms.Name, Epoch: 1})
			}
			c.must(errors.Join(c.keeper(1).Order(t.Context(), batch)...))
			var earlier sync.Map
			c.Network.Lie(2, func(req, response []byte) []byte {
				if !control || protocol.RequestOp(req) != retire.OpUsage {
					return response
				}
				first, _ := earlier.LoadOrStore(string(req), response)
				return first.([]byte)
			})
			last, other := list[len(list)-1].Terms.Keyset, c.keeper(2)
			read := sync.OnceFunc(func() { other.Usage.Note(last, 1, "app", usage.Refused, 1) })
			c.Disk(1).CrashIf(func(_, name string) bool {
				if strings.HasPrefix(name, "keysets/") && !strings.Contains(name, store.IndexFile) {
					read()
				}
				return false
			})
			time.Sleep(destroyWait + time.Minute)
			for _, before := range list {
				h, _ := node.ControlOf(c.Node(1)).Keysets.Holding(before.Terms.Keyset)
				if kept, want := len(h.Retired) == 1, h.Terms.Keyset == last && !control; kept != want {
					t.Errorf("control %v: keyset %s has its old epoch: %v", control, h.Terms.Name, kept)
				}
			}
		})
	}
}

// n1's backup disk is full when all waits end. Only the first keyset's order does without an archive.
func TestEveryWindowArchivesBeforeItErases(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, list := newManyRetiring(t, withBackups)
		c.confirmBackups()
		var targets []admin.Target
		for _, h := range list {
			targets = append(targets, admin.Target{Keyset: h.Terms.Name, Epoch: 1})
		}
		wantKept := func(want int) {
			t.Helper()
			time.Sleep(time.Minute)
			all := node.ControlOf(c.Node(1)).Keysets.Holdings()
			if kept := slices.DeleteFunc(all, func(h keysets.Holding) bool { return len(h.Retired) == 0 }); len(kept) != want {
				t.Fatalf("%d keysets have their old epoch, want %d", len(kept), want)
			}
		}
		c.backupDisk(1).mounted().SetCapacity(1)
		c.must(errors.Join(c.keeper(1).Order(t.Context(), admin.Batch{Targets: targets[1:], Order: admin.Erasure{After: 40 * time.Second}})...))
		c.must(c.keeper(1).Schedule(t.Context(), targets[0].Keyset, 1, admin.Erasure{After: 40 * time.Second, WithoutBackup: true}))
		wantKept(manyKeysets - 1)
		c.backupDisk(1).mounted().SetCapacity(1 << 30)
		wantKept(0)
		shipped := c.shipped(1)
		for _, target := range targets[1:] {
			_, err := shipped.Find(target.Keyset, 1)
			c.must(err)
		}
	})
}

func TestUnattendedWaitsBeginTogether(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, list := newManyRetiring(t, unattended)
		time.Sleep(time.Minute)
		var schedules, index atomic.Int32
		c.Disk(1).CrashIf(func(op, name string) bool {
			for file, count := range map[string]*atomic.Int32{retire.ScheduleFile: &schedules, store.IndexFile: &index} {
				if op == "rename" && strings.Contains(name, file) {
					count.Add(1)
				}
			}
			return false
		})
		report := cleanReport("billing")
		for _, h := range list {
			req, err := report.Request(h.Terms.Keyset)
			c.must(err)
			c.Node(1).Handle(t.Context(), protocol.Caller{Key: protocol.ClientKey(c.Keys["app"][32:])}, req)
		}
		time.Sleep(10 * time.Second)
		scheduled := 0
		for _, k := range c.Node(1).List() {
			if d := k.Destruction; d != nil && d.Unattended && d.State == admin.DestructionScheduled {
				scheduled++
			}
		}
		// The first report may get a review of its own, and the running time is stored every minute.
		if scheduled != manyKeysets || schedules.Load() > 3 || index.Load() > 2 {
			t.Errorf("%d waits wrote the schedules %d times, and the index %d times", scheduled, schedules.Load(), index.Load())
		}
	})
}
