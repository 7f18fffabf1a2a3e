//go:build system

package upgrade

import (
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// A status has a further field while reads are refused. The released programs must not get it, even with
// the key of a rotator that does. Today's rotator must in turn work with released nodes.
func TestPreviousClientBesideRefusedReads(t *testing.T) {
	p := startPrevious(t, 3, 2)
	t.Parallel()
	s := e2e.RetireSite{Site: &e2e.Site{T: t, Dir: p.dir}, C: p.c}
	k, err := p.c.EnsureKeyset(t.Context(), "default")
	s.Check(err)
	s.Check(e2e.AwaitAll(t.Context(), p.c, k.ID))
	released := func(line string) *e2e.SiteProcess {
		return s.StartFrom(p.old, "tae-client --config c/client.yaml "+line)
	}
	stop := func(process *e2e.SiteProcess) {
		s.Check(process.Process.Signal(syscall.SIGTERM))
		_ = process.Wait() // releases differ in this exit code
	}
	s.Write("plain", "kept")
	s.Client("encrypt plain -o data").Expect(0, "")
	dump := s.Read("data")
	s.Write("stores.yaml", e2e.FilesInventory)
	s.Write("all.yaml", strings.Replace(e2e.FilesInventory, "default", "def*", 1))

	t.Log("today's rotator notices a new epoch at released nodes")
	for _, file := range []string{"stores.yaml", "all.yaml"} {
		watch := s.Client("rotate --watch --stores " + file)
		watch.AwaitOutput("pass finished")
		e2e.NewEpoch(t, p.c, "default")
		s.Await("a second pass of "+file, func() bool { return strings.Count(watch.Printed(), "pass finished") > 1 })
		stop(watch)
	}

	for node := 1; node <= 3; node++ {
		p.c.StopNode(node)
		p.c.SetProgram(node, filepath.Join(e2e.Bin, "tae-node"))
		s.Resume(node)
	}
	for _, dir := range []string{"c/n1", "c/n2", "c/n3"} {
		s.Exec("tae-node keyset close default --epoch 1 --dir " + dir)
	}
	s.Write("stray", dump)
	s.Write("current", s.Read("data"))
	watch := s.Client("rotate --watch --stores stores.yaml")
	watch.AwaitOutput("pass finished")
	if released("decrypt stray").Wait() == nil {
		t.Fatal("an object of a closed epoch decrypts")
	}
	watch.AwaitOutput("refused a read")
	stop(watch)

	t.Log("the released programs read the statuses as before")
	released("status --json").Expect(0, `"serving": 3`)
	released("doctor").Expect(0, "node n3: responds")
	s.StartFrom(p.old, "tae-node doctor --dir c/n1").Expect(0, "node n3: responds")
	released("decrypt current").Expect(0, "kept")

	watch = released("rotate --watch --stores stores.yaml")
	watch.AwaitOutput("pass finished")
	stop(watch)

	if !strings.Contains(released("agent --help").Expect(0, ""), "/readyz") {
		t.Log("agents up to 0.7.0 do not report their readiness")
		return
	}
	address := s.FreeAddress()
	agent := released("agent --listen " + s.FreeAddress() + " --token-file token --metrics-listen " + address)
	s.Await("the agent to be ready", func() bool { return ready("http://" + address + "/readyz") })
	stop(agent)
}

func ready(url string) bool {
	response, err := http.Get(url)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
