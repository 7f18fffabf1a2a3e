//go:build system

package operations

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// A named pipe among the keyset files stops doctor after it has listed them and has asked its node.
// The pipe is then removed, as a node removes an outdated file. Doctor must pass, and print want.
func expectDoctorDuring(s *e2e.Site, meanwhile func(), want string) {
	s.Helper()
	obstacle := s.Path("n1/keysets/" + strings.Repeat("0", 32) + "-1-1.keys")
	s.Check(syscall.Mkfifo(obstacle, 0o600))
	doctor := s.Start("tae-node doctor --dir n1")
	var pipe *os.File
	s.Await("doctor to open the pipe", func() bool {
		var err error
		pipe, err = os.OpenFile(obstacle, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err == nil
	})
	meanwhile()
	s.Check(os.Remove(obstacle))
	s.Check(pipe.Close())
	if printed := doctor.Expect(0, want); strings.Contains(printed, "missing") { // a warning leaves the exit code 0
		s.Errorf("nothing is missing, but doctor says:\n%s", printed)
	}
}

func TestDoctorAcceptsKeysetCreatedMeanwhile(t *testing.T) {
	t.Parallel()
	s := e2e.NewSite(t)
	expectDoctorDuring(s, func() { s.CreateKeysets(1) }, "are intact")
}

func TestDoctorAcceptsNodeStoppedMeanwhile(t *testing.T) {
	t.Parallel()
	s := e2e.NewSite(t)
	expectDoctorDuring(s, func() { s.StopNode("n1", syscall.SIGTERM) }, "the node is not running")
}

// A dangling link cannot be read, like a file that was just removed, but its keys may be lost.
func TestDoctorReportsDanglingLink(t *testing.T) {
	t.Parallel()
	s := e2e.NewSite(t)
	s.StopNode("n1", syscall.SIGTERM)
	name := strings.Repeat("0", 32) + "-1-1.keys"
	s.Check(os.Symlink("elsewhere", s.Path("n1/keysets/"+name)))
	s.Start("tae-node doctor --dir n1").Expect(4, name)
}
