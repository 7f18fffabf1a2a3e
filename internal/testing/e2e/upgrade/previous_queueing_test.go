//go:build system && unix

package upgrade

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cluster/lanes"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/testing/e2e"
)

// One node is of this version, and has a queue. It states that in pongs, to a client and to peers of the earlier
// version. The keysets need all three nodes, so nothing succeeds without it.
func TestPreviousClientAndPeersIgnoreStatedQueues(t *testing.T) {
	const upgraded = 3
	p := startPrevious(t, 3, 2)
	dirs := p.c.NodeDirs()
	p.must(p.old, "tae-node", "keyset", "create", "orders", "--threshold", "3", "--dir", dirs[0])
	p.must(p.old, "tae-node", "keyset", "create", "verified", "--suite", "tae3", "--threshold", "3", "--dir", dirs[0])

	settings := filepath.Join(dirs[upgraded-1], "node.yaml")
	text, err := os.ReadFile(settings)
	e2e.OrFatal(t, err)
	e2e.OrFatal(t, os.WriteFile(settings, append(text, "limits: {workers: 1}\n"...), 0o600))
	p.restart(t.Context(), upgraded, e2e.Bin)

	today, err := client.Open(t.Context(), client.WithConfigFile(p.c.ClientConfig()))
	e2e.OrFatal(t, err)
	defer today.Close()
	defer keepBusy(t, today.Keyset("verified"), e2e.NodePID(t, dirs[upgraded-1]))()

	// The control: a request like those below does get a statement.
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for stated := time.Duration(0); stated == 0; {
		_, err := today.Keyset("orders").Encrypt(ctx, []byte("m"), nil)
		e2e.OrFatal(t, err)
		stated, _ = inner.Of(today).Transport().(*p2p.Host).Queueing(upgraded, lanes.Ordinary)
	}

	before := endedConnections(t, dirs[:upgraded-1])
	p.must(p.old, "tae-node", "keyset", "rotate", "orders", "--dir", dirs[0])
	if ended := endedConnections(t, dirs[:upgraded-1]) - before; ended > 0 {
		t.Errorf("the old nodes have ended %d connections", ended)
	}

	const message = "4111 1111 1111 1111"
	e2e.OrFatal(t, os.WriteFile(filepath.Join(p.dir, "plain"), []byte(message), 0o600))
	for i := range 3 {
		object := fmt.Sprint(i, ".tae")
		p.must(p.old, "tae-client", "encrypt", "--keyset", "orders", "-o", object, "plain")
		if got := p.must(p.old, "tae-client", "decrypt", "--keyset", "orders", object); got != message {
			t.Errorf("object %d: got %q", i, got)
		}
	}
}

// keepBusy gives the only worker of a node batches to decrypt, until stop is called. The node also runs for just
// a part of the time, so that other requests queue for long enough on any machine.
func keepBusy(t *testing.T, k *client.Keyset, pid int) (stop func()) {
	object, err := k.Encrypt(t.Context(), []byte("m"), nil)
	e2e.OrFatal(t, err)
	items := slices.Repeat([]client.Item{{Data: object}}, 128)

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for range 2 {
		running.Go(func() {
			for ctx.Err() == nil {
				_, _ = k.DecryptBatch(ctx, items) // only the work matters
			}
		})
	}
	running.Go(func() {
		for ctxio.Sleep(ctx, lanes.MinQueueing/2) {
			if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
				t.Error(err)
			}
			time.Sleep(lanes.MinQueueing)
			if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
				t.Error(err)
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// endedConnections counts the connections to their peers that some nodes have lost or ended.
func endedConnections(t *testing.T, dirs []string) (count int) {
	for _, dir := range dirs {
		log, err := os.ReadFile(filepath.Join(dir, "log"))
		e2e.OrFatal(t, err)
		count += strings.Count(string(log), "connection ended")
	}
	return count
}
