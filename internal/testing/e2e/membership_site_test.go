package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
)

// A site is a 2-of-3 cluster as docs/install.md sets it up: every node and the client have
// their own files, and nothing is approved automatically.
type site struct {
	*testing.T
	dir   string
	nodes map[string]*siteProcess // those that run
}

// A siteProcess is a command whose output goes to a file, which can be read while it runs.
type siteProcess struct {
	*exec.Cmd
	site *site
	log  string
}

func newSite(t *testing.T) *site {
	dir, err := os.MkdirTemp("", "tae") // short enough for sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	s := &site{t, dir, map[string]*siteProcess{}}
	first := []string{"n1", "n2", "n3"}
	for _, name := range first {
		s.initNode(name)
	}
	s.run("tae-client init --name app --keyset k0 --dir app n1.pub n2.pub n3.pub")
	for _, name := range first {
		s.run("tae-node cluster build n1.pub n2.pub n3.pub --client app/app.pub --grant k*=encrypt,decrypt,rotate --dir " + name)
		s.startNode(name)
	}
	return s
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) read(name string) string {
	s.Helper()
	b, err := os.ReadFile(s.path(name))
	s.check(err)
	return string(b)
}

func (s *site) write(name, text string) { s.check(os.WriteFile(s.path(name), []byte(text), 0o600)) }

func (s *site) start(line string) *siteProcess { return s.startFrom(bin, line) }

func (s *site) startFrom(programs, line string) *siteProcess {
	log, err := os.CreateTemp(s.dir, "log")
	s.check(err)
	defer log.Close()
	words := strings.Fields(line)
	cmd := exec.CommandContext(s.Context(), filepath.Join(programs, words[0]), words[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.dir, append(os.Environ(), "TAE_CONFIG=app/client.yaml"), log, log
	s.check(cmd.Start())
	s.Cleanup(func() { _ = cmd.Wait() })
	return &siteProcess{cmd, s, filepath.Base(log.Name())}
}

func (p *siteProcess) output() string { return p.site.read(p.log) }

func (p *siteProcess) expect(code int, want string) string {
	p.site.Helper()
	if err := p.Wait(); p.ProcessState.ExitCode() != code || !strings.Contains(p.output(), want) {
		p.site.Fatalf("%v: %v, want exit code %d and %q:\n%s", p.Args, err, code, want, p.output())
	}
	return p.output()
}

func (p *siteProcess) awaitOutput(want string) {
	p.site.Helper()
	p.site.await(want, func() bool { return strings.Contains(p.output(), want) })
}

func (s *site) run(line string) string {
	s.Helper()
	return s.start(line).expect(0, "")
}

// everywhere runs a command on all running nodes at once.
func (s *site) everywhere(line, want string) {
	s.Helper()
	var started []*siteProcess
	for name := range s.nodes {
		started = append(started, s.start(line+" --dir "+name))
	}
	for _, p := range started {
		p.expect(0, want)
	}
}

func (s *site) await(what string, done func() bool) {
	s.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.Fatalf("timed out waiting for %s", what)
		}
	}
}

func (s *site) freeAddress() string {
	ports, release, err := devcluster.FreePorts(1)
	s.check(err)
	s.Cleanup(release)
	return fmt.Sprint("127.0.0.1:", ports[0])
}

func (s *site) initNode(name string) {
	s.run(fmt.Sprintf("tae-node init --cluster prod --name %s --dir %[1]s --new-passphrase-file %[1]s.pass --addr %s", name, s.freeAddress()))
}

func (s *site) startNode(name string) {
	s.nodes[name] = s.start("tae-node run --dir " + name)
	s.nodes[name].awaitOutput(`"ready"`)
}

func (s *site) stopNode(name string, signal os.Signal) {
	s.check(s.nodes[name].Process.Signal(signal))
	_ = s.nodes[name].Wait()
	delete(s.nodes, name)
}

// newMachine takes three commands.
func (s *site) newMachine(name string) {
	s.initNode(name)
	s.run("tae-node cluster join n1/cluster.yaml " + name + ".pub --policy n1/policy.yaml --dir " + name)
	s.startNode(name)
}

func (s *site) awaitKeysets(node string, count int, match func(admin.KeysetInfo) bool) {
	s.Helper()
	s.await(fmt.Sprintf("%d keysets on %s", count, node), func() bool {
		status, err := admin.Status(s.Context(), s.path(node))
		s.check(err)
		return len(admin.Names(status.Keysets, match)) == count
	})
}

// approve accepts a node's proposals on all others, and waits until they are complete.
func (s *site) approve(proposer string, count int) {
	s.Helper()
	for name := range s.nodes {
		if name != proposer {
			s.awaitKeysets(name, count, admin.Pending)
			s.run("tae-node keyset accept --all --yes --from " + proposer + " --dir " + name)
		}
	}
	for name := range s.nodes {
		s.awaitKeysets(name, 0, func(k admin.KeysetInfo) bool { return strings.HasPrefix(k.State, "waiting") })
	}
}

// createKeysets creates k0, k1 and so on. The even ones are tae1 and the odd ones tae3.
func (s *site) createKeysets(count int) {
	for i := range count {
		s.run(fmt.Sprintf("tae-node keyset create k%d --suite tae%d --threshold 2 --no-wait --dir n1", i, 1+i%2*2))
	}
	s.approve("n1", count)
}
