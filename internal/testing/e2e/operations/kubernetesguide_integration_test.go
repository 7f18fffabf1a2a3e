//go:build system && integration

package operations

import (
	"bytes"
	"encoding/base64"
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
	guide      []e2e.PageBlock // of "Encrypt Secrets in etcd"
}

const (
	backUpNodes  = `for n in n1 n2 n3; do cp -a c/$n $n.copy; done`
	restoreNodes = `for n in n1 n2 n3; do rm -r c/$n; cp -a $n.copy c/$n; done`
)

func newSecretsSite(t *testing.T, suite protocol.Suite) *secretsSite {
	s := &secretsSite{controlPlane: newControlPlane(t), stopPlugin: func() {}}
	s.check(workspace.Build(s.dir, nil, "tae-kms"))
	s.nodes = e2e.StartDev(t, devcluster.Options{Dir: filepath.Join(s.dir, "c"), Nodes: 3, Threshold: 2, Suite: suite}, "kubernetes")
	s.guide = e2e.PageBlocks(t, "kubernetes.md", "## Encrypt Secrets in etcd")
	return s
}

// The guides' steps for encrypting, for rotating and for a lost epoch run on a real API server and etcd.
func TestIntegrationKubernetesSecrets(t *testing.T) {
	testtier.Costly(t)
	s := newSecretsSite(t, protocol.SuiteTAE3)
	const header = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n"
	presentKey := base64.StdEncoding.EncodeToString(make([]byte, 32))

	t.Log("Secrets in plaintext, and later ones under aescbc")
	s.write("encryption.yaml", header+"resources: [{resources: [secrets], providers: [identity: {}]}]")
	s.restart()
	s.call("POST", "/api/v1/namespaces", "metadata: {name: test}")
	s.createSecrets(1, guideSecrets/2)
	s.write("encryption.yaml", header+"resources: [{resources: [secrets], providers: [aescbc: {keys: [{name: key1, secret: "+presentKey+"}]}, identity: {}]}]")
	s.restart()
	s.createSecrets(guideSecrets/2, guideSecrets)
	applied := s.applyAndPatch()

	t.Log("their encryption")
	s.restartPlugin()
	s.write("encryption.yaml", strings.NewReplacer("# - aescbc", "- aescbc", "PRESENT_KEY", presentKey).Replace(s.encryptionExample()))
	s.restart()
	if got := s.runGuide("cut -c"); strings.Count(got, "\n") != 2 || !strings.Contains(got, "k8s:enc:aescbc:") {
		t.Errorf("before the rewrite, the count by provider is %q, want two lines", got)
	}
	s.rewriteDuringADeletion()
	s.requireEpoch(1)
	if got := s.plaintextsInSnapshot(); got < guideSecrets/2-1 {
		t.Errorf("got %d plaintexts before the compaction, want all, or the next check shows nothing", got)
	}
	s.runGuide("etcdctl defrag")
	if got := s.plaintextsInSnapshot(); got != 0 {
		t.Errorf("a new snapshot has %d plaintexts", got)
	}

	t.Log("the end of the earlier providers")
	if got, want := strings.TrimSpace(s.runGuide("cut -c")), fmt.Sprint(guideSecrets, " k8s:enc:kms:v2:tae:"); got != want {
		t.Errorf("the count by provider is %q, want %q", got, want)
	}
	s.write("encryption.yaml", strings.Replace(s.encryptionExample(), "- identity", "# - identity", 1))
	s.restart()
	s.requireEpoch(1)

	t.Log("silent nodes")
	s.silenceNodes()

	t.Log("a new epoch, which a restore loses")
	s.withNodesStopped(backUpNodes)
	s.rotate(2)
	s.requireUnchanged(applied)
	s.withNodesStopped(restoreNodes)
	s.nodes.StopNode(3)
	s.shell("for n in n1 n2; do tae-node keyset serve --all --dir c/$n 2>&1 | grep 'The newest epoch is lost'; done")
	s.await("the plugin's request for a restart", func() bool {
		_, _ = s.try("GET", "/readyz", "")
		return s.logged("must be restarted")
	})
	s.restartPlugin()
	s.awaitSeed(1)
	s.rewrite()
	s.restart()
	s.requireEpoch(1)

	t.Log("a whole rotation")
	s.check(s.nodes.StartNode(3))
	s.check(s.nodes.AwaitNode(t.Context(), 3))
	s.rotate(2)
	guide, err := os.ReadFile("../../../../docs/kubernetes.md")
	s.check(err)
	for _, verb := range []string{"close", "destroy"} {
		command := regexp.MustCompile("tae-node keyset " + verb + " kubernetes[^`]*").Find(guide)
		s.shell("for n in n1 n2 n3; do " + strings.Replace(string(command), "/var/lib/tae", "c/$n", 1) + "; done")
		if verb == "close" {
			s.restart()
		}
		s.requireEpoch(2)
	}
	s.requireUnchanged(applied)
}

// The nodes lose the epoch of the seed in use, and the next epoch gets its number.
func TestIntegrationKubernetesLostSeed(t *testing.T) {
	testtier.Costly(t)
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		t.Run(suite.String(), func(t *testing.T) { rescueSecrets(newSecretsSite(t, suite)) })
	}
}

func rescueSecrets(s *secretsSite) {
	s.withNodesStopped(backUpNodes)
	e2e.NewEpoch(s.T, s.nodes, "kubernetes")
	s.restartPlugin()
	s.write("encryption.yaml", s.encryptionExample())
	s.reloads = true
	s.restart()
	s.call("POST", "/api/v1/namespaces", "metadata: {name: test}")
	s.createSecrets(1, guideSecrets)
	applied := s.applyAndPatch()
	s.requireEpoch(2)

	s.Log("the loss")
	s.stopPlugin() // or the API server could take a seed of epoch 1 meanwhile
	s.withNodesStopped(restoreNodes)
	e2e.NewEpoch(s.T, s.nodes, "kubernetes")
	s.restartPlugin()
	s.await("the API server to name the loss", func() bool {
		health, _ := s.try("GET", "/readyz/kms-providers", "")
		return strings.Contains(health, "restart no API server")
	})
	for probe, safe := range map[string]bool{"/livez": true, "/livez?exclude=kms-providers": true, "/healthz": false, "/readyz": false} {
		if _, err := s.try("GET", probe, ""); (err == nil) != safe {
			s.Errorf("%s: got %v, but the guide says that it is safe: %v", probe, err, safe)
		}
	}

	s.Log("the rescue")
	e2e.NewEpoch(s.T, s.nodes, "kubernetes")
	s.awaitSeed(3)
	// A reload drops the seeds and keeps the watch cache, as the end of their 24 hours does.
	s.write("encryption.yaml", s.encryptionExample()+"# changed\n")
	s.await("the API server to drop its seeds", func() bool {
		body, _ := s.try("GET", kubeNamespace+"secrets/s1", "")
		return strings.Contains(body, "failed to decrypt DEK")
	})
	s.requireStoredUnder(2)
	s.rewrite()
	s.requireStoredUnder(3)
	s.restart()
	s.requireEpoch(3)
	s.requireUnchanged(applied)
}

func (s *secretsSite) encryptionExample() string {
	return strings.ReplaceAll(s.example("encryption.yaml"), "/run/tae-kms", s.dir)
}

// createSecrets creates the Secrets with the numbers from first to end-1. The first of each ten is immutable.
func (s *secretsSite) createSecrets(first, end int) {
	for i := first; i < end; i++ {
		s.call("POST", kubeNamespace+"secrets", fmt.Sprintf("metadata: {name: s%d}\nimmutable: %v\nstringData: {password: %s}", i, i%10 == 0, kubePassword))
	}
}

// applyAndPatch deploys the Secret s0, adds a key as a controller would, and returns its state.
func (s *secretsSite) applyAndPatch() string {
	s.write("s0.yaml", "{apiVersion: v1, kind: Secret, metadata: {name: s0}, stringData: {password: "+kubePassword+"}}")
	s.kubectl("apply", "-f", filepath.Join(s.dir, "s0.yaml"))
	s.kubectl("patch", "secret", "s0", "-p", `{"stringData": {"tls.key": "generated"}}`)
	return s.appliedState()
}

func (s *secretsSite) appliedState() string {
	return s.kubectl("get", "secret", "s0", "-o", `go-template={{.data}} {{index .metadata.annotations "kubectl.kubernetes.io/last-applied-configuration"}}`)
}

// requireUnchanged checks the state of s0, before and after its next deployment.
func (s *secretsSite) requireUnchanged(want string) {
	s.Helper()
	before := s.appliedState()
	s.kubectl("apply", "-f", filepath.Join(s.dir, "s0.yaml"))
	after := s.appliedState()
	if before != want || after != want || !strings.Contains(want, "tls.key:") {
		s.Errorf("got %s, and after kubectl apply %s, want %s", before, after, want)
	}
}

// runGuide runs the block of the guide that has this text.
func (s *secretsSite) runGuide(text string) string {
	s.Helper()
	return s.shell(e2e.BlockWith(s, s.guide, text).Text)
}

func (s *secretsSite) rewrite() {
	s.Helper()
	s.runGuide("tae/rewritten")
}

// rewriteDuringADeletion deletes the first Secret after the rewrite has listed it.
func (s *secretsSite) rewriteDuringADeletion() {
	s.Helper()
	s.call("POST", kubeNamespace+"secrets", "metadata: {name: gone}")
	s.await("the watch cache to have the Secret", func() bool {
		_, err := s.try("GET", kubeNamespace+"secrets/gone?resourceVersion=0", "")
		return err == nil
	})
	list, patch, _ := strings.Cut(e2e.BlockWith(s, s.guide, "tae/rewritten").Text, "|")
	got := s.shell(list + "> list; kubectl delete secret gone > /dev/null; exec < list > /dev/null; ! (" + patch + ")")
	if strings.Count(got, "\n") != 1 || !strings.Contains(got, `"gone" not found`) {
		s.Errorf("got the errors %q, want only the one that the guide calls harmless", got)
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
	s.await("a new seed", func() bool {
		// The probe makes the API server ask sooner, and passes only once the server has taken the seed.
		_, err := s.try("GET", "/readyz/kms-providers", "")
		return err == nil && s.logged(fmt.Sprintf(`wrapped a seed.* key_id=tae:v1:\w+:%d\n`, epoch))
	})
}

func (s *secretsSite) rotate(epoch int) {
	s.Helper()
	s.write("kms.log", "")
	e2e.NewEpoch(s.T, s.nodes, "kubernetes")
	s.awaitSeed(epoch)
	s.rewrite()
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
	if readable != guideSecrets {
		s.Fatalf("got %d readable Secrets, want %d", readable, guideSecrets)
	}
	s.requireStoredUnder(epoch)
}

// requireStoredUnder checks the guide's count by key ID, which needs no API server.
func (s *secretsSite) requireStoredUnder(epoch int) {
	s.Helper()
	got := s.shell(e2e.BlockWith(s, e2e.PageBlocks(s.T, "kubernetes.md", "### Rotate"), "tae:v1:").Text)
	if !regexp.MustCompile(fmt.Sprintf(`^ *%d tae:v1:\w+:%d\n$`, guideSecrets, epoch)).MatchString(got) {
		s.Fatalf("the count by key ID is %q, want %d Secrets under epoch %d", got, guideSecrets, epoch)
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
