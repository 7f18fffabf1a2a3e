//go:build system

package rotation

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/testing/e2e"
)

func TestClusterOfOneNodeRotates(t *testing.T) {
	t.Parallel()
	c := e2e.StartDev(t, devcluster.Options{Dir: filepath.Join(t.TempDir(), "c"), Nodes: 1, Threshold: 1, AllowOne: true}, "default")
	if epoch := e2e.NewEpoch(t, c, "default"); epoch != 2 {
		t.Errorf("got epoch %d, want 2", epoch)
	}
}

func TestStalledReceiveEndsAtTheFirstSignal(t *testing.T) {
	t.Parallel()
	top := &e2e.Site{T: t, Dir: t.TempDir()}
	e2e.StartDev(t, devcluster.Options{Dir: top.Path("c"), Nodes: 3, Threshold: 2, Backups: true}, "default")
	s := e2e.ObstacleSite{Site: top, Cluster: top.Path("c")}
	shown := s.Sh(`tae-node backup list --dir $C/n1 >/dev/null
		key=$(tae-node backup verify $C/backups/n1 --identity $C/backup.key | grep -o 'ed25519:[0-9a-f]*')
		tae-node backup send $C/backups/n1 --identity $C/backup.key --node-key $key --yes | cat >stream`)
	if lines := strings.Split(strings.TrimSpace(shown), "\n"); !strings.HasPrefix(lines[len(lines)-1], "check the date") {
		t.Errorf("backup send does not end with the date:\n%s", shown)
	}

	receive := exec.CommandContext(t.Context(), filepath.Join(e2e.Bin, "tae-node"),
		"backup", "receive", "--dir", s.Path("n1"), "--passphrase-file", s.Path("passphrase"), "--backup-dir", s.Path("backups"))
	pipe, err := receive.StdinPipe()
	s.Check(err)
	s.Check(receive.Start())
	stream := s.Read("stream")
	_, err = pipe.Write([]byte(stream[:len(stream)-1]))
	s.Check(err)
	files := func() []string {
		names, _ := filepath.Glob(s.Path("n1/*"))
		return names
	}
	s.Await("the first files", func() bool { return len(files()) > 0 })

	s.Check(receive.Process.Signal(os.Interrupt))
	_ = receive.Wait() // the exit code says why
	if code := receive.ProcessState.ExitCode(); code != exit.Interrupted || len(files()) > 0 {
		t.Errorf("got exit code %d and the files %v", code, files())
	}
}
