//go:build system && linux

package operations

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// Root sets up a node in a directory of the service's user, and later renames a policy into it.
func TestRootOperatesServiceOfAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can act as another user")
	}
	t.Parallel()
	const uid = 54321
	s := newLoneSite(t, func(s *e2e.Site) {
		s.Check(os.Chmod(s.Dir, 0o755))
		s.Check(os.Mkdir(s.Path("n1"), 0o700))
		s.Check(os.Chown(s.Path("n1"), uid, uid))
	})
	for _, dir := range []string{"n1", "backups/n1"} {
		s.Check(filepath.Walk(s.Path(dir), func(path string, info fs.FileInfo, err error) error {
			if err == nil && info.Sys().(*syscall.Stat_t).Uid != uid {
				t.Errorf("%s does not belong to the service", path)
			}
			return err
		}))
	}
	s.Check(os.Chown(s.Path("n1.pass"), uid, uid))                                                 // systemd passes a copy
	s.Check(exec.Command("install", "-m", "755", filepath.Join(e2e.Bin, "tae-node"), s.Dir).Run()) // where that user reaches it
	node := startService(s, &syscall.Credential{Uid: uid, Gid: uid}, s.Path("tae-node"), "run", "--dir", "n1")
	if out := s.Exec("tae-node config validate --dir n1"); strings.Contains(out, "warning") {
		t.Errorf("a false alarm:\n%s", out)
	}

	s.Write("policy.new", strings.ReplaceAll(s.Read("n1/policy.yaml"), "decrypt: true", "decrypt: false"))
	s.Check(os.Rename(s.Path("policy.new"), s.Path("n1/policy.yaml")))
	const denied = "policy.yaml: permission denied; it belongs to root and has mode 0600, and this process runs as 54321"
	s.Start("tae-node config validate --dir n1").Expect(4, denied+"; chown 54321 "+s.Path("n1/policy.yaml"))
	s.Start("tae-node doctor --dir n1").Expect(4, denied)

	s.Check(node.Process.Signal(syscall.SIGTERM))
	s.Check(node.Wait())
	const foreseen = "policy.yaml belongs to root and has mode 0600, so a node that runs as 54321"
	s.Start("tae-node config validate --dir n1").Expect(0, foreseen)
	s.Start("tae-node doctor --dir n1").Expect(4, foreseen) // n2 is unreachable
	s.Check(os.Chmod(s.Path("n1/policy.yaml"), 0o644))
	if out := s.Exec("tae-node config validate --dir n1"); strings.Contains(out, "warning") {
		t.Errorf("a false alarm:\n%s", out)
	}
}
