//go:build system && linux && integration

package operations

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// A node that `setup` has installed is restored through sshd: on a new machine, and then in place.
func TestSystemdRestore(t *testing.T) {
	t.Parallel()
	s := &systemdSite{newHostNetwork(t, "n1", "n2", "n3", "n4", "app", "op"), releaseVersion(t), map[string]string{}}
	for _, h := range s.hosts {
		h.run("ln -s /release/* .")
	}
	for _, op := range s.setUp()[0].Machines {
		s.run(op, "scp NAME:NAME.pub .")
	}
	s.follow(e2e.PageBlocks(t, "install.md", "## 3. Encrypt and decrypt")[0])
	s.backUp()
	shipAudit := e2e.PageBlocks(t, "install.md", "## Ship the audit logs")[0]
	s.follow(shipAudit, "n1")
	s.recoverNode()

	pipeline := e2e.BlockWith(t, e2e.PageBlocks(t, "recovery.md", "## One node is lost"), "backup send").Text
	s.hosts["n1"].keepsNode("a second restore", func() { s.run("op1", "! "+pipeline, "move aside") })
	s.follow(e2e.PageBlocks(t, "recovery.md", "## A machine was rolled back")[0])

	// ssh asks about an unknown host on the same terminal. setsid makes that its controlling one.
	op, script := s.script("op1", strings.Replace(pipeline, "ssh ", "ssh -o UserKnownHostsFile=new_hosts ", 1))
	op.run("cat > restore.sh <<'END'\n" + strings.Replace(script, " --yes", "", 1) + "END")
	screen := startTerminal(t, op.command("exec setsid --wait --ctty sh -e restore.sh"))
	screen.answer("continue connecting", "yes\n")
	screen.answer("to confirm: ", "n1\n")
	shown := screen.await("docs/recovery.md.\n")
	t.Log(shown)
	if before, _, _ := strings.Cut(shown, "Permanently added"); strings.Contains(before, "recipient") {
		t.Error("send has not waited for ssh")
	}
	e2e.OrFatal(t, screen.cmd.Wait())
	s.follow(e2e.PageBlocks(t, "install.md", "## Ship the backups")[0], "n1")
	s.follow(shipAudit, "n1")
	s.decrypts("n1")
	s.hosts["n1"].await("tae-node backup list --dir /var/lib/tae; tae-node doctor --dir /var/lib/tae > found; ! grep ^warn found")
}
