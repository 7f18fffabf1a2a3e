package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/vaulttest"
)

// A retireSite runs commands beside a development cluster in its subdirectory c.
type retireSite struct {
	*site
	c *devcluster.Cluster
}

func newRetireSite(t *testing.T, nodes, threshold int) retireSite {
	s := retireSite{site: &site{T: t, dir: t.TempDir()}}
	var err error
	s.c, err = startCluster(s.path("c"), nodes, threshold)
	s.check(err)
	t.Cleanup(s.c.Stop)
	s.check(os.Mkdir(s.path("data"), 0o700))
	return s
}

func (s retireSite) client(line string) *siteProcess {
	return s.start("tae-client --config c/client.yaml " + line)
}

// configure restarts all nodes with one more line in node.yaml.
func (s retireSite) configure(setting string) {
	for i := range s.c.NodeDirs() {
		file := fmt.Sprintf("c/n%d/node.yaml", i+1)
		s.write(file, s.read(file)+setting+"\n")
		s.c.StopNode(i + 1)
		s.resume(i + 1)
	}
}

func (s retireSite) resume(node int) {
	s.check(s.c.StartNode(node))
	s.check(s.c.AwaitNode(s.Context(), node))
	s.awaitKeysets(fmt.Sprint("c/n", node), 1, func(k admin.KeysetInfo) bool { return k.Serving })
}

// awaitEpoch waits until the state or the destruction of an epoch contains a text at these nodes.
func (s retireSite) awaitEpoch(epoch uint16, want string, nodes ...int) {
	s.Helper()
	var last string
	defer func() {
		if s.Failed() {
			s.Log("last state: ", last)
		}
	}()
	for _, node := range nodes {
		s.await(fmt.Sprintf("epoch %d at n%d: %s", epoch, node, want), func() bool {
			status, err := admin.Status(s.Context(), s.c.NodeDirs()[node-1])
			s.check(err)
			return slices.ContainsFunc(status.Keysets, func(k admin.KeysetInfo) bool {
				if k.Epoch != epoch {
					return false
				}
				last = fmt.Sprintf("%s %v", k.State, k.Destruction)
				return strings.Contains(last, want)
			})
		})
	}
}

const filesInventory = "version: 1\nkeyset: default\nstores:\n- {name: files, path: data, writers: [dev]}\n"

// At 2 of 4, only n1 and n2 see the forgotten store's writer, and later its only read.
func TestForgottenStore(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s, all := newRetireSite(t, 4, 2), []int{1, 2, 3, 4}
	s.configure("rotation: {destroy_after: 4s, reporters: [dev]}")
	for _, dir := range s.c.NodeDirs() {
		s.run("tae-node client grant guest default=encrypt,decrypt --dir " + dir)
	}
	asGuest := func(line string, code int, want string) {
		s.c.KillNode(3)
		s.c.KillNode(4)
		s.start("tae-client --config c/guest.yaml "+line).expect(code, want)
		s.resume(3)
		s.resume(4)
	}
	s.write("plain", "an invoice")
	s.client("encrypt -o data/a.tae plain").expect(0, "")
	asGuest("encrypt -o forgotten.tae plain", 0, "")
	newEpoch(t, s.c, "default")

	s.write("stores.yaml", filesInventory)
	s.client("rotate --stores stores.yaml").expect(20, "unaccounted for: guest")
	s.awaitEpoch(1, "blocked (writers unaccounted for in the inventory: guest)", all...)

	s.write("stores.yaml", filesInventory+"transient: [guest]\n")
	s.client("rotate --stores stores.yaml").expect(0, "reported to 4 of 4")
	s.awaitEpoch(1, "closed", all...)
	asGuest("decrypt forgotten.tae", 10, "rotate this object")
	s.awaitEpoch(1, "held (used by client guest", all...)

	rotator := s.client("rotate --stores stores.yaml --watch")
	rotator.awaitOutput("ok=true stores=1")
	s.write("stores.yaml", filesInventory+"- {name: found, path: forgotten.tae, writers: [guest]}\n")
	s.check(rotator.Process.Signal(syscall.SIGHUP))
	rotator.awaitOutput("ok=true stores=2 rotated=1")
	rotator.awaitOutput("configuration reloaded")
	s.check(rotator.Process.Signal(syscall.SIGTERM))
	rotator.expect(0, "")
	s.client("decrypt forgotten.tae").expect(0, "an invoice")
}

func TestPreviousVersionPostponesDestruction(t *testing.T) {
	p := startPrevious(t, 3, 2)
	s := retireSite{&site{T: t, dir: p.dir}, p.c}
	install := func(version string, node int) {
		p.c.StopNode(node)
		p.c.SetProgram(node, filepath.Join(version, "tae-node"))
		s.resume(node)
	}
	k, err := p.c.EnsureKeyset(t.Context(), "default")
	s.check(err)
	s.check(awaitAll(t.Context(), p.c, k.ID))
	s.write("stores.yaml", filesInventory)
	s.client("encrypt -o data stores.yaml").expect(0, "")
	install(bin, 1)
	install(bin, 2)
	newEpoch(t, p.c, "default")

	const destroy, named = "tae-node keyset destroy default --epoch 1 --after 1s --dir ", "n3 runs a version without usage records"
	s.client("rotate --stores stores.yaml").expect(0, "n3: runs a version without reports")
	s.start("tae-node keyset usage default --dir c/n1").expect(20, named)
	if old := s.start(destroy + "c/n3"); old.Wait() == nil {
		t.Fatalf("an old node accepted a wait: %s", old.output())
	}
	s.run(destroy + "c/n1")
	s.run(destroy + "c/n2")
	s.awaitEpoch(1, "overdue ("+named, 1, 2)

	install(p.old, 1)
	install(bin, 1)
	install(bin, 3)
	s.awaitEpoch(1, "destroyed here", 2)
	s.awaitEpoch(1, "held (the node directory was restored, copied, or used by an earlier version)", 1)
	s.client("decrypt data").expect(0, filesInventory)
}

func TestTransitShowsTheRotationPeriod(t *testing.T) {
	t.Parallel()
	s := newRetireSite(t, 3, 2)
	s.write("c/n2/node.yaml", s.read("c/n2/node.yaml")+"rotation: {period: 2d}\n")
	s.c.StopNode(2)
	s.resume(2)
	s.write("token", "a-token-that-is-long-enough-for-the-agent")
	addr := s.freeAddress()
	s.client("agent --token-file token --listen " + addr).awaitOutput("msg=serving")
	s.await("the period of n2", func() bool {
		_, body := vaulttest.Server{URL: "http://" + addr, Token: s.read("token")}.Do(t, http.MethodGet, "transit/keys/default", "", nil)
		return strings.Contains(string(body), `"auto_rotate_period":172800`)
	})
}
