package compat

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/retire"
)

// n5 replaced n3 while n4 still had keys that the others had erased.
func TestReleasedLeftoverKeysOpen(t *testing.T) {
	v0120.onward(t, func(f fixture) {
		f = f.recommended("leftover")

		// n4 starts first, so that it can learn nothing from the others.
		var leftover []string
		for _, k := range f.runNode("n4").Keysets {
			if k.Leftover && (k.Deletion != nil || k.Destruction != nil) {
				leftover = append(leftover, fmt.Sprint(k.Name, " ", k.Epoch))
			}
		}
		slices.Sort(leftover)
		if want := []string{"followed 1", "orders 1"}; !slices.Equal(leftover, want) {
			f.Errorf("got waits for the leftover epochs %q, want %q", leftover, want)
		}

		f.runNode("n5")
		f.check(os.WriteFile(f.path("cluster/cluster.yaml"), f.read("cluster/n5/cluster.yaml"), 0o600))
		for _, dir := range []string{"cluster/n4", "cluster/n5"} {
			_ = f.command("tae-node", "keyset", "serve", "orders", "--dir", dir).Run() // as in serve
			f.await(f.path(dir), "orders", 2, keystate.Active)
		}
		f.decrypt(0, []string{"orders.short.file"})

		f.run(0, "tae-node", "keyset", "delete", "followed", "--now", "--yes", "--dir", "cluster/n4")
		f.run(0, "tae-node", "keyset", "destroy", "orders", "--epoch", "1", "--now", "--yes", "--dir", "cluster/n4")
	})
}

// In a copy, every wait is held, and does not show whose orders it lacked. So look at what the node writes back.
func TestReleasedLackedOrdersRemain(t *testing.T) {
	v0120.onward(t, func(f fixture) {
		f = f.recommended("leftover")
		frozen := f.read("cluster/n1/" + retire.ScheduleFile)
		f.Run("n1", func(t *testing.T) { fixture{t, f.dir, f.release}.runNode("n1") })
		if bytes.Equal(frozen, f.read("cluster/n1/"+retire.ScheduleFile)) {
			f.Fatal("the node has not rewritten its schedules")
		}

		f.check(os.Rename(f.path("n1.passphrase"), f.path("cluster/n1/passphrase")))
		schedules, err := f.sealer("cluster/n1").Records().Read(retire.ScheduleFile)
		f.check(err)
		if !regexp.MustCompile(`"lacked_orders":\["\w{64}","\w{64}"\]`).Match(schedules.Expose()) {
			f.Errorf("got %s, want two members without an order", schedules.Expose())
		}
	})
}
