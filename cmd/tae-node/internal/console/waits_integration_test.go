//go:build integration && unix

package console

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/shellwords"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// awaitEpoch waits until a node's entry for an epoch meets a condition.
func (c cluster) awaitEpoch(t *testing.T, node int, keyset string, epoch uint16, what string, meets func(admin.KeysetInfo) bool) {
	t.Helper()
	eventually(t, func() error {
		status, err := admin.Status(t.Context(), c.NodeDirs()[node-1])
		matches := func(k admin.KeysetInfo) bool { return k.Name == keyset && k.Epoch == epoch && meets(k) }
		if err == nil && !slices.ContainsFunc(status.Keysets, matches) {
			err = fmt.Errorf("on n%d, epoch %d of %s is not %s", node, epoch, keyset, what)
		}
		return err
	})
}

// Each command that a card offers to n1 is run, and must do what its label says.
func TestIntegrationCardsOfWaits(t *testing.T) {
	c := startCluster(t, 4)
	everywhere := func(from int, args string) {
		for node := from; node <= 4; node++ {
			c.run(t, node, args)
		}
	}
	awaitActive := func(keyset string, epoch uint16) {
		for node := 1; node <= 4; node++ {
			c.awaitEpoch(t, node, keyset, epoch, "active", func(k admin.KeysetInfo) bool { return k.Kind == keystate.Active })
		}
	}
	for _, keyset := range []string{"kept", "orders", "spared", "tenant-1", "tenant-2"} {
		c.run(t, 2, "keyset create "+keyset+" --threshold 2")
		awaitActive(keyset, 1)
	}
	app, err := client.Open(t.Context(), client.WithConfigFile(c.ClientConfig()))
	must(t, err)
	defer app.Close()
	forgotten, err := app.Keyset("orders").Encrypt(t.Context(), []byte("order"), nil)
	must(t, err)
	for _, keyset := range []string{"orders", "spared", "tenant-1", "tenant-2"} {
		c.run(t, 2, "keyset rotate "+keyset)
		awaitActive(keyset, 2)
	}

	everywhere(2, "keyset delete kept --after 7d --yes")
	everywhere(2, "keyset destroy spared --epoch 1 --after 3d")
	everywhere(1, "keyset destroy 'tenant-*' --epoch 1 --after 30d")
	everywhere(1, "keyset destroy orders --epoch 1 --after 8s --ignore-stores")
	if _, err := app.Keyset("orders").Decrypt(t.Context(), forgotten, nil); err == nil {
		t.Fatal("a closed epoch decrypts")
	}
	address, _ := startConsole(t, "console", "--dir", c.NodeDirs()[0])
	b := startBrowser(t)
	b.signIn(t, address)
	for _, text := range []string{"7 days left", "3 days left", "30 days left", "waiting on n2, n3, n4; no order on n1",
		"waiting on n1, n2, n3, n4", "This concerns tenant-1, tenant-2", "on n1 (this node), n2, n3, n4"} {
		b.sees(t, "#tasks", text)
	}
	b.checkLayout(t, "waits")

	stoppedByN1 := func(d *admin.Destruction) bool { return d != nil && slices.Equal(d.CancelledBy, []string{"n1"}) }
	b.runCopied(t, "keyset delete kept --cancel")
	c.awaitEpoch(t, 3, "kept", 1, "kept", func(k admin.KeysetInfo) bool { return stoppedByN1(k.Deletion) })
	b.sees(t, "#tasks", "its deletion is cancelled on n1, but it stays disabled on n2, n3, n4")
	theirs := b.copied(t, "keyset delete kept --cancel --dir DIR")
	for node := 2; node <= 4; node++ {
		shell(t, strings.Replace(theirs, "DIR", shellwords.Join(c.NodeDirs()[node-1]), 1))
		c.awaitEpoch(t, node, "kept", 1, "in use again", func(k admin.KeysetInfo) bool { return !k.Disabled })
	}
	shell(t, b.copied(t, "tae-node doctor")+" | grep '^warn  backup: '")

	b.runCopied(t, "keyset destroy spared --epoch 1 --cancel")
	b.runCopied(t, "keyset destroy tenant-2 --epoch 1 --cancel")
	for _, keyset := range []string{"spared", "tenant-1", "tenant-2"} {
		c.awaitEpoch(t, 3, keyset, 1, "kept", func(k admin.KeysetInfo) bool { return stoppedByN1(k.Destruction) })
	}

	b.open(t, "keyset?name=orders")
	b.sees(t, "#tasks", "reopen it on every member")
	b.checkLayout(t, "held")
	b.runCopied(t, "keyset close orders --epoch 1 --undo")
	c.awaitEpoch(t, 1, "orders", 1, "open", func(k admin.KeysetInfo) bool { return k.Kind == keystate.Retired })
	shell(t, b.copied(t, "keyset usage orders")+" | grep '^n1 '")

	store, inventory := t.TempDir(), filepath.Join(t.TempDir(), "stores.yaml")
	must(t, os.WriteFile(filepath.Join(store, "order"), forgotten, 0o600))
	must(t, os.WriteFile(inventory, fmt.Appendf(nil, "{version: 1, keyset: orders, stores: [{name: files, path: %q, writers: [dev]}]}", store), 0o600))
	t.Setenv("TAE_CONFIG", c.ClientConfig())
	shell(t, strings.Replace(b.copied(t, "rotate --stores FILE"), "FILE", shellwords.Join(inventory), 1))
	rotated, err := os.ReadFile(filepath.Join(store, "order"))
	must(t, err)
	_, err = app.Keyset("orders").Decrypt(t.Context(), rotated, nil)
	must(t, err)

	b.runCopied(t, "keyset destroy orders --after")
	c.awaitEpoch(t, 1, "orders", 1, "ordered again", func(k admin.KeysetInfo) bool { return k.Kind == keystate.Closed })
}
