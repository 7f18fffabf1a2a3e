package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
)

// An ObstacleSite is the directory of one keyset, whose epoch 1 something keeps.
type ObstacleSite struct {
	*Site
	Cluster, Keyset string
}

// Try runs a script, in which $K is the keyset and $C the cluster's directory.
func (s ObstacleSite) Try(script string) (string, error) {
	const functions = `all() { for n in 1 2 3; do tae-node keyset "$@" --dir $C/n$n; done; }
		encrypt() { echo secret | tae-client encrypt --keyset $K -o "$1"; }
		pass() { tae-client rotate --stores stores.yaml "$@"; }
		lags() { tae-node keyset list $K --dir $C/$1 | grep -q 'waiting for signatures'; }
		epoch() { tae-node keyset rotate $K --dir $C/n1; while lags n2 || lags n3; do sleep 0.05; done; }
		`
	cmd := exec.CommandContext(s.Context(), "sh", "-ec", functions+script)
	cmd.Dir = s.Dir
	cmd.Env = append(os.Environ(), "PATH="+Bin+":"+os.Getenv("PATH"), "K="+s.Keyset, "C="+s.Cluster, "TAE_CONFIG="+filepath.Join(s.Cluster, "client.yaml"))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s ObstacleSite) Sh(script string) string {
	s.Helper()
	out, err := s.Try(script)
	if err != nil {
		s.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// A RetireSite runs commands beside a development cluster in its subdirectory c.
type RetireSite struct {
	*Site
	C *devcluster.Cluster
}

func NewRetireSite(t *testing.T, nodes, threshold int) RetireSite {
	s := RetireSite{Site: &Site{T: t, Dir: t.TempDir()}}
	var err error
	s.C, err = StartCluster(s.Path("c"), nodes, threshold)
	s.Check(err)
	t.Cleanup(s.C.Stop)
	s.Check(os.Mkdir(s.Path("data"), 0o700))
	return s
}

func (s RetireSite) Client(line string) *SiteProcess {
	return s.Start("tae-client --config c/client.yaml " + line)
}

// Configure restarts all nodes with one more line in node.yaml.
func (s RetireSite) Configure(setting string) {
	for i := range s.C.NodeDirs() {
		file := fmt.Sprintf("c/n%d/node.yaml", i+1)
		s.Write(file, s.Read(file)+setting+"\n")
		s.C.StopNode(i + 1)
		s.Resume(i + 1)
	}
}

func (s RetireSite) Resume(node int) {
	s.Check(s.C.StartNode(node))
	s.Check(s.C.AwaitNode(s.Context(), node))
	s.AwaitKeysets(fmt.Sprint("c/n", node), 1, func(k admin.KeysetInfo) bool { return k.Serving })
}

// AwaitEpoch waits until the state or the destruction of an epoch contains a text at these nodes.
func (s RetireSite) AwaitEpoch(epoch uint16, want string, nodes ...int) {
	s.Helper()
	var last string
	defer func() {
		if s.Failed() {
			s.Log("last state: ", last)
		}
	}()
	for _, node := range nodes {
		s.Await(fmt.Sprintf("epoch %d at n%d: %s", epoch, node, want), func() bool {
			status, err := admin.Status(s.Context(), s.C.NodeDirs()[node-1])
			s.Check(err)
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

const FilesInventory = "version: 1\nkeyset: default\nstores:\n- {name: files, path: data, writers: [dev]}\n"
