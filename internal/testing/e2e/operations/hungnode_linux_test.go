//go:build system

package operations

import (
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// Questions to a node that hangs end. An order says what it waits for, and succeeds when the node resumes.
func TestCommandsWhileNodeHangs(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	s := e2e.NewSite(t)
	s.Check(s.Nodes["n1"].Process.Signal(syscall.SIGSTOP))
	doctor, status := s.Start("tae-node doctor --dir n1"), s.Start("tae-node status --dir n1")
	order := s.Start("tae-node keyset create k0 --threshold 2 --no-wait --dir n1")
	s.Check(syscall.Mkfifo(s.Path("unwritten"), 0o600))
	verify := s.Start("tae-node audit verify unwritten")

	status.Expect(1, "the node does not respond")
	report := doctor.Expect(4, "process: the node does not respond")
	if strings.Count(report, "\nfail ") != 1 || strings.Contains(report, "node n2") || !strings.Contains(report, "ok    audit record") {
		t.Errorf("want one failure, nothing about peers, and the checks of the files:\n%s", report)
	}
	t.Log(report)
	s.Check(s.Nodes["n1"].Process.Signal(syscall.SIGCONT))
	order.Expect(0, "still waiting for the node in n1")
	s.Check(verify.Process.Kill())
	verify.Expect(-1, "still waiting for unwritten")
}
