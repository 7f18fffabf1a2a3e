//go:build system && linux

package operations

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/workspace"
)

// newLoneSite has the files of node n1 and client app, in a cluster whose node n2 never runs.
// prepare may create n1's directory.
func newLoneSite(t *testing.T, prepare func(*e2e.Site)) *e2e.Site {
	dir := workspace.ShortDir(t)
	s := &e2e.Site{T: t, Dir: dir}
	prepare(s)
	s.Write("recipient", strings.Fields(s.Exec("tae-node --quiet backup keygen -o backup.key"))[0])
	s.Exec("tae-node init --cluster prod --name n1 --dir n1 --new-passphrase-file n1.pass --backup-dir backups/n1 --backup-recipient recipient --addr " + s.FreeAddress())
	s.InitNode("n2")
	s.Exec("tae-client init --name app --keyset k0 --dir app n1.pub n2.pub")
	s.Exec("tae-node cluster build n1.pub n2.pub --client app/app.pub --grant k0=decrypt --dir n1")
	return s
}

// startService starts a command as systemd does with Type=notify, and returns once it is ready.
// A nil user is that of the test.
func startService(s *e2e.Site, user *syscall.Credential, program string, args ...string) *exec.Cmd {
	s.Helper()
	socket := s.Path("notify")
	manager, err := net.ListenPacket("unixgram", socket)
	s.Check(err)
	defer os.Remove(socket)
	defer manager.Close()
	s.Check(os.Chmod(socket, 0o666))

	cmd := exec.CommandContext(s.Context(), program, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = s.Dir, []string{"NOTIFY_SOCKET=" + socket}, s.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	s.Check(cmd.Start())
	s.Cleanup(func() { _ = cmd.Wait() })

	s.Check(manager.SetDeadline(time.Now().Add(time.Minute)))
	message := make([]byte, 64)
	n, _, err := manager.ReadFrom(message)
	if err != nil || string(message[:n]) != "READY=1" {
		s.Fatalf("%v sent %q, %v", cmd.Args, message[:n], err)
	}
	return cmd
}

func TestServicesAreReadyWithoutQuorum(t *testing.T) {
	t.Parallel()
	s := newLoneSite(t, func(*e2e.Site) {})
	startService(s, nil, filepath.Join(e2e.Bin, "tae-client"), "agent", "--config", "app/client.yaml", "--socket", "agent.sock")
	conn, err := net.Dial("unix", s.Path("agent.sock"))
	s.Check(err)
	conn.Close()
	startService(s, nil, filepath.Join(e2e.Bin, "tae-node"), "run", "--dir", "n1")
	s.Exec("tae-node keyset list --dir n1")
}
