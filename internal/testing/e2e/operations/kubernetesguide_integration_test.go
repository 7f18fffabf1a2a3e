//go:build system && integration

package operations

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/workspace"
	"github.com/tae/tae/protocol"
)

const guideSecrets = 50

// A secretsSite is a control plane with the KMS plugin, and a cluster of three nodes.
type secretsSite struct {
	*controlPlane
	nodes      *devcluster.Cluster
	stopPlugin func()
}

// The guides' steps for encrypting, for rotating and for a lost epoch run on a real API server and etcd.
func TestIntegrationKubernetesSecrets(t *testing.T) {
	testtier.Costly(t)
	s := &secretsSite{controlPlane: newControlPlane(t), stopPlugin: func() {}}
	s.check(workspace.Build(s.dir, nil, "tae-kms"))
	s.nodes = e2e.StartDev(t, devcluster.Options{Dir: filepath.Join(s.dir, "c"), Nodes: 3, Threshold: 2, Suite: protocol.SuiteTAE3}, "kubernetes")
	encrypt := e2e.PageBlocks(t, "kubernetes.md", "## Encrypt Secrets in etcd")
	rewrite, discardHistory := encrypt[0].Text, encrypt[1].Text

	t.Log("Secrets in plaintext")
	s.write("encryption.yaml", "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources: [{resources: [secrets], providers: [identity: {}]}]")
	s.restart()
	s.call("POST", "/api/v1/namespaces", "metadata: {name: test}")
	for i := range guideSecrets {
		s.call("POST", kubeNamespace+"secrets", fmt.Sprintf("metadata: {name: s%d}\nstringData: {password: %s}", i, kubePassword))
	}
	s.kubectl("version") // which writes the kubeconfig

	t.Log("their encryption")
	s.restartPlugin()
	s.write("encryption.yaml", strings.ReplaceAll(s.example("encryption.yaml"), "/run/tae-kms", s.dir))
	s.restart()
	s.shell(rewrite)
	s.requireEpoch(1)
	if got := s.plaintextsInSnapshot(); got < guideSecrets {
		t.Errorf("got %d plaintexts before the compaction, want all, or the next check shows nothing", got)
	}
	s.shell(discardHistory)
	if got := s.plaintextsInSnapshot(); got != 0 {
		t.Errorf("a new snapshot has %d plaintexts", got)
	}

	t.Log("silent nodes")
	s.silenceNodes()

	t.Log("a new epoch, which a restore loses")
	s.withNodesStopped(`for n in n1 n2 n3; do cp -a c/$n $n.copy; done`)
	s.rotate(2, rewrite)
	const restore = `for n in n1 n2 n3; do rm -r c/$n; cp -a $n.copy c/$n; done`
	s.withNodesStopped(restore)
	s.nodes.StopNode(3)
	s.shell("for n in n1 n2; do tae-node keyset serve --all --dir c/$n 2>&1 | grep 'The newest epoch is lost'; done")
	s.await("the plugin's request for a restart", func() bool {
		_, _ = s.try("GET", "/readyz", "")
		return s.logged("must be restarted")
	})
	s.restartPlugin()
	s.awaitSeed(1)
	s.shell(e2e.BlockWith(t, e2e.PageBlocks(t, "recovery.md", "## The newest epoch is lost"), "kubectl replace").Text)
	s.restart()
	s.requireEpoch(1)

	t.Log("a lost epoch whose number is already taken")
	s.check(s.nodes.StartNode(3))
	s.check(s.nodes.AwaitNode(t.Context(), 3))
	s.rotate(2, rewrite)
	s.withNodesStopped(restore)
	e2e.NewEpoch(t, s.nodes, "kubernetes")
	s.restartPlugin()
	s.rotate(3, rewrite)

	t.Log("the end of a rotation")
	guide, err := os.ReadFile("../../../../docs/kubernetes.md")
	s.check(err)
	for _, verb := range []string{"close", "destroy"} {
		command := regexp.MustCompile("tae-node keyset " + verb + " kubernetes[^`]*").Find(guide)
		s.shell("for n in n1 n2 n3; do " + strings.Replace(string(command), "/var/lib/tae", "c/$n", 1) + "; done")
		if verb == "close" {
			s.restart()
		}
		s.requireEpoch(3)
	}
}

// shell runs commands of the guides in the site's directory.
func (s *secretsSite) shell(script string) string {
	s.Helper()
	cmd := exec.CommandContext(s.Context(), "sh", "-ec", script)
	path := []string{e2e.Bin, filepath.Dir(os.Getenv("TEST_TAE_KUBECTL")), filepath.Dir(testtier.Program(s, "etcdctl")), "/usr/bin", "/bin"}
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + strings.Join(path, ":"), "HOME=" + s.dir, "KUBECONFIG=" + filepath.Join(s.dir, "kubeconfig"), "ETCDCTL_ENDPOINTS=" + s.etcd}
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func (s *secretsSite) restartPlugin() {
	s.stopPlugin()
	s.write("kms.log", "")
	s.stopPlugin = s.spawn("sh", "-c", `exec ./tae-kms run --config "$0" --keyset kubernetes --socket kms.sock 2>>kms.log`, s.nodes.ClientConfig())
}

// logged reports whether the plugin's log has matched a pattern since its start.
func (s *secretsSite) logged(pattern string) bool {
	log, err := os.ReadFile(filepath.Join(s.dir, "kms.log"))
	s.check(err)
	return regexp.MustCompile(pattern).Match(log)
}

func (s *secretsSite) await(what string, done func() bool) {
	s.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !done(); time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			s.Fatalf("timed out waiting for %s:\n%s", what, s.shell("tail kms.log"))
		}
	}
}

func (s *secretsSite) awaitSeed(epoch int) {
	s.Helper()
	s.await("a new seed", func() bool { return s.logged(fmt.Sprintf(`wrapped a seed.* key_id=tae:v1:\w+:%d\n`, epoch)) })
}

func (s *secretsSite) rotate(epoch int, rewrite string) {
	s.Helper()
	s.write("kms.log", "")
	e2e.NewEpoch(s.T, s.nodes, "kubernetes")
	s.awaitSeed(epoch)
	s.shell(rewrite)
	s.requireEpoch(epoch)
}

// silenceNodes freezes two nodes until the API server has named one of them.
func (s *secretsSite) silenceNodes() {
	s.shell("kill -STOP $(cat c/n2/pid) $(cat c/n3/pid)")
	defer s.shell("kill -CONT $(cat c/n2/pid) $(cat c/n3/pid)")
	s.await("the API server to name a silent node", func() bool {
		health, _ := s.try("GET", "/readyz/kms-providers", "")
		return strings.Contains(health, "n2: ")
	})
}

func (s *secretsSite) withNodesStopped(script string) {
	for node := 1; node <= 3; node++ {
		s.nodes.StopNode(node)
	}
	s.shell(script)
	for node := 1; node <= 3; node++ {
		s.check(s.nodes.StartNode(node))
	}
	for node := 1; node <= 3; node++ {
		s.check(s.nodes.AwaitNode(s.Context(), node))
	}
	s.shell("for try in $(seq 60); do tae-client --config c/client.yaml --keyset kubernetes encrypt c/cluster.yaml > /dev/null && exit; sleep 1; done; exit 1")
}

// requireEpoch checks that all Secrets read back, and that etcd has them under that epoch.
func (s *secretsSite) requireEpoch(epoch int) {
	s.Helper()
	readable := strings.Count(s.kubectl("get", "secrets", "-o", "go-template={{range .items}}{{base64decode .data.password}} {{end}}"), kubePassword)
	stored := regexp.MustCompile(fmt.Sprintf(`tae:v1:\w+:%d`, epoch)).FindAllString(s.shell("etcdctl get --prefix /registry/secrets/test/"), -1)
	if readable != guideSecrets || len(stored) != guideSecrets {
		s.Fatalf("got %d readable Secrets, and %d under epoch %d, want %d", readable, len(stored), epoch, guideSecrets)
	}
}

func (s *secretsSite) plaintextsInSnapshot() int {
	s.shell("etcdctl snapshot save snapshot")
	snapshot, err := os.ReadFile(filepath.Join(s.dir, "snapshot"))
	s.check(err)
	count := bytes.Count(snapshot, []byte(kubePassword))
	s.Logf("a snapshot has %d plaintexts", count)
	return count
}
