package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/node/admin"
)

// An OrdersSite is what the guides start from: the nodes and the keyset orders that `tae-node setup` makes, and
// client shop on a machine of that name. Only min_epoch_age is lowered, so that an epoch counts as a day old at once.
type OrdersSite struct {
	*PageReader
	Nodes map[string]*exec.Cmd
}

var OrdersNodes = []string{"n1", "n2", "n3", "n4"}

func NewOrdersSite(t *testing.T) *OrdersSite { return NewOrdersSiteWithout(t, "") }

// NewOrdersSiteWithout has only three of the OrdersNodes, unless absent is empty.
func NewOrdersSiteWithout(t *testing.T, absent string) *OrdersSite {
	ports, release, err := loopback.FreePorts(len(OrdersNodes) + 1)
	OrFatal(t, err)
	t.Cleanup(release)
	s := &OrdersSite{NewPageReader(t), map[string]*exec.Cmd{}}
	s.Absent = absent
	s.Env = append(s.Env, "TAE_CONFIG=client.yaml")
	s.Replace = []string{"/var/lib/tae", "node", "127.0.0.1:8200", fmt.Sprint("127.0.0.1:", ports[len(OrdersNodes)])}
	setup := map[string]string{"shop": "tae-client setup --name shop --keyset orders"}
	for i, node := range s.Members() {
		s.Shell(node, "tae-node backup keygen -o backup.key > recipient")
		setup[node] = fmt.Sprintf("tae-node setup --dir node --passphrase-file passphrase --backup-dir backups --name NAME --addr 127.0.0.1:%d "+
			"--backup-recipient recipient --nodes %d", ports[i], len(s.Members()))
	}
	const unfinished = " || test $? = 10"
	for machine, command := range setup {
		s.Shell(machine, command+" >> ../lines"+unfinished)
	}
	code := regexp.MustCompile(`code:(.*)`).FindStringSubmatch(s.Shell("n1", setup["n1"]+" < ../lines"+unfinished))[1]
	var finished sync.WaitGroup
	for machine, command := range setup {
		cmd := s.Command(machine, "exec "+command+" --code '"+code+"' < ../lines")
		finished.Go(func() {
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", machine, err, out)
			}
		})
	}
	t.Cleanup(func() {
		for node := range s.Nodes {
			s.StopNode(node)
		}
		finished.Wait()
	})
	for _, node := range s.Members() {
		s.Await(node, "test -e node/cluster.yaml; echo 'min_epoch_age: 0s' >> node/node.yaml")
		s.StartNode(node)
	}
	if finished.Wait(); t.Failed() {
		t.FailNow()
	}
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
	for _, node := range s.Members() {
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
