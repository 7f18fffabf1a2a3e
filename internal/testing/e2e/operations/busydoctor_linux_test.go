package operations

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// A named pipe among the keyset files stops doctor after it has listed them and has asked its node.
func TestDoctorAcceptsKeysetCreatedMeanwhile(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	s := e2e.NewSite(t)
	obstacle := s.Path("n1/keysets/" + strings.Repeat("0", 32) + "-1-1.keys")
	s.Check(syscall.Mkfifo(obstacle, 0o600))
	doctor := s.Start("tae-node doctor --dir n1")
	var pipe *os.File
	s.Await("doctor to open the pipe", func() bool {
		var err error
		pipe, err = os.OpenFile(obstacle, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err == nil
	})
	s.CreateKeysets(1)
	s.Check(pipe.Close())
	if printed := doctor.Expect(4, "checksum mismatch"); strings.Contains(printed, "missing") {
		t.Errorf("only the pipe is at fault, but doctor says:\n%s", printed)
	}
}
