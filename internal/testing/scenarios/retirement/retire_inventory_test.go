//go:build system

package retirement

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/liveclient"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/rotation/inventory"
)

// The object is on a disk that is not mounted.
func TestGameUnmountedStore(t *testing.T) {
	t.Parallel()
	for verdict, mount := range map[storereport.Verdict]string{storereport.Empty: "", storereport.Failed: "missing"} {
		lossGame(t, 3, func(c *retiring, control bool) {
			store := inventory.Store{Name: "disk", Path: filepath.Join(t.TempDir(), mount), Writers: []string{"billing"}, MayBeEmpty: control || mount != ""}
			if control {
				c.must(os.MkdirAll(store.Path, 0o700))
			}
			inv, app := inventory.Inventory{Keyset: "default", Stores: []inventory.Store{store}}, c.Client("app")
			for range 2 {
				s, err := inv.Run(c.t.Context(), app, inventory.Options{})
				c.must(err)
				c.must(s.Send(c.t.Context(), app))
				if !control && s.Stores[0].Verdict != verdict {
					c.t.Errorf("%+v, want %s", s.Stores[0], verdict)
				}
				time.Sleep(destroyWait + time.Minute)
			}
		}, unattended)
	}
}

func TestWatcher(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		const text = "{version: 1, keyset: default, stores: [{name: one, path: object, writers: billing}]}"
		dir := t.TempDir()
		write := func(name, text string) { c.must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)) }
		write("object", string(c.object))
		write("stores.yaml", text)
		var last atomic.Pointer[inventory.Summary]
		w := inventory.Watcher{File: filepath.Join(dir, "stores.yaml"), Client: liveclient.New(c.Client("app")), Interval: 20 * time.Minute,
			Log: slog.New(slog.DiscardHandler), OnPass: last.Store}
		ctx, stop := context.WithCancel(c.t.Context())
		defer time.Sleep(time.Minute)
		defer stop()

		c.Stop(3)
		go w.Run(ctx)
		time.Sleep(time.Minute)
		if files, _ := os.ReadDir(dir); last.Load().Clean() || len(files) != 2 {
			c.t.Fatalf("an unverified rotation must change nothing: %v", files)
		}
		c.Start(3)
		time.Sleep(2 * time.Minute)
		c.wantState(3, admin.DestructionScheduled, "")

		// A repeated report reaches a restarted node, but does not pass for the final one.
		c.Swap(3, c.Disk(3))
		c.wantHolders(16*time.Minute, 3)
		c.wantState(3, admin.DestructionOverdue, "that began after the wait")

		write("stores.yaml", strings.Replace(text, "}]", "}, {name: forgotten, pth: old}]", 1))
		c.wantHolders(6*time.Minute, 3)
		write("stores.yaml", text)
		c.wantHolders(time.Minute, 0)

		c.Rotate("default")
		time.Sleep(time.Minute)
		if s := last.Load(); s.Epoch != 3 || !s.Clean() {
			c.t.Errorf("after a new epoch: %d, %+v", s.Epoch, s.Stores)
		}
	}, unattended)
}
