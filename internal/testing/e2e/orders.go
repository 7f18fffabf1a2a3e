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

// An OrdersSite is what the guides start from: four installed nodes that require full checks and two approvals,
// keyset orders, and client shop on a machine of that name.
type OrdersSite struct {
	*PageReader
	Nodes map[string]*exec.Cmd
}

var OrdersNodes = []string{"n1", "n2", "n3", "n4"}

func NewOrdersSite(t *testing.T) *OrdersSite {
	ports, release, err := devcluster.FreePorts(len(OrdersNodes) + 1)
	OrFatal(t, err)
	t.Cleanup(release)
	s := &OrdersSite{NewPageReader(t), map[string]*exec.Cmd{}}
	s.Env = append(s.Env, "TAE_CONFIG=client.yaml")
	s.Replace = []string{"/var/lib/tae", "node", "127.0.0.1:8200", fmt.Sprint("127.0.0.1:", ports[len(OrdersNodes)])}
	for i, node := range OrdersNodes {
		s.Shell(node, fmt.Sprintf(`tae-node backup keygen -o backup.key > recipient
			tae-node init --dir node --cluster prod --name NAME --addr 127.0.0.1:%d --require-full-checks --access-approvals 2 --destroy-min-wait 7d \
				--new-passphrase-file passphrase --backup-dir backups --backup-recipient recipient`, ports[i]))
	}
	s.Shell("shop", "tae-client init --name shop --keyset orders --encryption-checks full ../n?/n?.pub")
	t.Cleanup(func() {
		for node := range s.Nodes {
			s.StopNode(node)
		}
	})
	for _, node := range OrdersNodes {
		s.Shell(node, "tae-node cluster build ../n?/n?.pub --dir node")
		s.StartNode(node)
	}
	for _, node := range OrdersNodes {
		s.Await(node, "test -S node/admin.sock")
	}
	s.AddClient("shop", "orders: {encrypt: true, decrypt: true}")
	s.Shell("n1", "tae-node keyset create orders --threshold 2 --no-wait --dir node")
	for _, node := range OrdersNodes[1:] {
		s.AwaitKeyset(node, func(admin.KeysetInfo) bool { return true })
		s.Shell(node, "tae-node keyset accept orders --from n1 --dir node")
	}
	s.AwaitEpoch(1)
	return s
}

func (s *OrdersSite) StartNode(node string) {
	cmd := s.Command(node, "exec tae-node run --dir node 2>>log")
	OrFatal(s.T, cmd.Start())
	s.Nodes[node] = cmd
}

func (s *OrdersSite) StopNode(node string) {
	_ = s.Nodes[node].Process.Signal(syscall.SIGTERM)
	_ = s.Nodes[node].Wait()
}

func (s *OrdersSite) AwaitKeyset(node string, want func(admin.KeysetInfo) bool) {
	s.Helper()
	for ; s.Ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if status, err := admin.Status(s.Ctx, filepath.Join(s.Home(node), "node")); err == nil && slices.ContainsFunc(status.Keysets, want) {
			return
		}
	}
	s.Fatalf("timed out waiting for %s", node)
}

// AwaitEpoch waits until all nodes serve an epoch.
func (s *OrdersSite) AwaitEpoch(epoch uint16) {
	s.Helper()
	for _, node := range OrdersNodes {
		s.AwaitKeyset(node, func(k admin.KeysetInfo) bool { return k.Epoch == epoch && k.Serving })
	}
}

// AwaitProposal waits until a node knows of an epoch.
func (s *OrdersSite) AwaitProposal(node string, epoch uint16) {
	s.Helper()
	s.AwaitKeyset(node, func(k admin.KeysetInfo) bool { return k.Epoch == epoch })
}

// FollowOn follows blocks, and runs those that name no machine on this one.
func (s *OrdersSite) FollowOn(machine string, blocks ...PageBlock) {
	s.Helper()
	for _, block := range blocks {
		if block.Machines[0] == "" {
			block.Machines = []string{machine}
		}
		s.Follow(block)
	}
}

func (s *OrdersSite) Read(path string) string {
	s.Helper()
	text, err := os.ReadFile(path)
	OrFatal(s.T, err)
	return strings.TrimSpace(string(text))
}

// InstallsUnit reports whether a block copies a unit of the client's package.
func InstallsUnit(block PageBlock) bool {
	return strings.Contains(block.Text, "cp /usr/share/tae-client/systemd/")
}
