package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
)

// An ordersSite is what the guides start from: four installed nodes that require full checks,
// keyset orders, and client shop on a machine of that name.
type ordersSite struct {
	*pageReader
	nodes map[string]*exec.Cmd
}

var ordersNodes = []string{"n1", "n2", "n3", "n4"}

func newOrdersSite(t *testing.T) *ordersSite {
	ports, release, err := devcluster.FreePorts(len(ordersNodes) + 1)
	orFatal(t, err)
	t.Cleanup(release)
	s := &ordersSite{newPageReader(t), map[string]*exec.Cmd{}}
	s.env = append(s.env, "TAE_CONFIG=client.yaml")
	s.replace = []string{"/var/lib/tae", "node", "127.0.0.1:8200", fmt.Sprint("127.0.0.1:", ports[len(ordersNodes)])}
	for i, node := range ordersNodes {
		s.run(node, fmt.Sprintf(`tae-node backup keygen -o backup.key > recipient
			tae-node init --dir node --cluster prod --name NAME --addr 127.0.0.1:%d --require-full-checks --destroy-min-wait 7d \
				--new-passphrase-file passphrase --backup-dir backups --backup-recipient recipient`, ports[i]))
	}
	s.run("shop", "tae-client init --name shop --keyset orders --encryption-checks full ../n?/n?.pub")
	t.Cleanup(func() {
		for node := range s.nodes {
			s.stopNode(node)
		}
	})
	for _, node := range ordersNodes {
		s.run(node, "tae-node cluster build ../n?/n?.pub --client ../shop/shop.pub --grant orders=encrypt,decrypt --dir node")
		s.startNode(node)
	}
	for _, node := range ordersNodes {
		s.await(node, "test -S node/admin.sock")
	}
	s.run("n1", "tae-node keyset create orders --threshold 2 --no-wait --dir node")
	for _, node := range ordersNodes[1:] {
		s.awaitKeyset(node, func(admin.KeysetInfo) bool { return true })
		s.run(node, "tae-node keyset accept orders --from n1 --dir node")
	}
	s.awaitEpoch(1)
	return s
}

func (s *ordersSite) startNode(node string) {
	cmd := s.command(node, "exec tae-node run --dir node 2>>log")
	orFatal(s.T, cmd.Start())
	s.nodes[node] = cmd
}

func (s *ordersSite) stopNode(node string) {
	_ = s.nodes[node].Process.Signal(syscall.SIGTERM)
	_ = s.nodes[node].Wait()
}

func (s *ordersSite) awaitKeyset(node string, want func(admin.KeysetInfo) bool) {
	s.Helper()
	for ; s.ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if status, err := admin.Status(s.ctx, filepath.Join(s.home(node), "node")); err == nil && slices.ContainsFunc(status.Keysets, want) {
			return
		}
	}
	s.Fatalf("timed out waiting for %s", node)
}

// awaitEpoch waits until all nodes serve an epoch.
func (s *ordersSite) awaitEpoch(epoch uint16) {
	s.Helper()
	for _, node := range ordersNodes {
		s.awaitKeyset(node, func(k admin.KeysetInfo) bool { return k.Epoch == epoch && k.Serving })
	}
}

// awaitProposal waits until a node knows of an epoch.
func (s *ordersSite) awaitProposal(node string, epoch uint16) {
	s.Helper()
	s.awaitKeyset(node, func(k admin.KeysetInfo) bool { return k.Epoch == epoch })
}

// followOn follows blocks, and runs those that name no machine on this one.
func (s *ordersSite) followOn(machine string, blocks ...pageBlock) {
	s.Helper()
	for _, block := range blocks {
		if block.machines[0] == "" {
			block.machines = []string{machine}
		}
		s.follow(block)
	}
}

func (s *ordersSite) read(path string) string {
	s.Helper()
	text, err := os.ReadFile(path)
	orFatal(s.T, err)
	return strings.TrimSpace(string(text))
}
