//go:build system && linux && integration

package operations

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// What an ordinary host does to the packaged services. Each step can run alone.
func TestSystemdHostFaults(t *testing.T) {
	t.Parallel()
	s := &systemdSite{newHostNetwork(t, "n1", "n2", "n3", "n4", "app", "op"), releaseVersion(t), map[string]string{}}
	for _, h := range s.hosts {
		h.run("ln -s /release/* .")
	}
	s.setUp()
	s.serveOffsite()

	s.step("spool", s.shipToSpool)
	s.step("sftp", s.shipBySFTP)
	s.step("reinstallation", s.followAdviceAfterReinstallation)
	s.step("journal", s.readJournalByPriority)
	s.step("shutdown", s.shutDownApplication)
	s.step("new address", s.loseOpsAddress)
	s.step("mistyped audit disk", s.mistypeAuditDisk)
	s.step("late audit disk", s.delayAuditDisk)
	s.step("forked log", s.separateForkedLog)
	s.step("vanished audit disk", s.unmountAuditDisk)
	s.step("backup disk on the network", s.mountBackupDiskFromNetwork)
	s.step("late backup disk", s.delayBackupDisk)
	s.step("restore beside an audit disk", s.restoreBesideAuditDisk)
}

const nodeDoctor = "tae-node doctor --dir /var/lib/tae || true"

func (h *systemdHost) save(file, text string) {
	h.Helper()
	h.run(fmt.Sprintf("cat > %s <<'END'\n%s\nEND", file, text))
}

// startShipping follows the guide's two sections on a node whose remotes exist.
func (s *systemdSite) startShipping(node string) {
	s.Helper()
	for _, heading := range []string{"## Ship the backups", "## Ship the audit logs"} {
		_, commands, _ := strings.Cut(e2e.PageBlocks(s.T, "install.md", heading)[0].Text, "\n")
		s.run(node, commands)
	}
}

func (s *systemdSite) shipToSpool() {
	s.follow(e2e.PageBlocks(s.T, "operations/backup-tasks.md", "## Ship to a spool")[0], "n3")
	s.startShipping("n3")
	s.run("n3", "cmp /var/spool/tae-backup/current/node-*.age /var/backups/tae/node-*.age; tae-node audit verify /var/spool/tae-audit")
}

func (s *systemdSite) shipBySFTP() {
	recipe := e2e.PageBlocks(s.T, "operations/backup-tasks.md", "## Ship by SFTP")[0]
	s.run("n4", strings.ReplaceAll(recipe.Text, "sftp.example.org", "op.example.org"))
	s.hosts["op"].run(`for user in n4-backup n4-audit; do
			useradd --create-home --password '*' $user
			mkdir /home/$user/.ssh
			scp n4:$user.pub /home/$user/.ssh/authorized_keys
		done`)
	s.startShipping("n4")
	s.hosts["op"].run("ls /home/n4-backup/current/node-*.age; tae-node audit verify /home/n4-audit")
	s.run("n4", `nsenter -m -t $(systemctl show -P MainPID tae-node) sh -ec 'test -e /var/lib/tae/node.key; ! ls /var/lib/tae-*-ship/key'`)
}

func (s *systemdSite) followAdviceAfterReinstallation() {
	const units = "tae-node tae-audit-ship.timer tae-backup-ship.timer tae-backup-ship.path"
	n4 := s.hosts["n4"]
	n4.run("systemctl enable --now " + units + "; apt remove -y tae-node")
	advice := regexp.MustCompile(`'(systemctl start .*)'`).FindStringSubmatch(n4.run("apt install -y ./tae-node-*.deb"))
	if advice == nil {
		s.Fatal("the package does not say how to start the node")
	}
	n4.run(advice[1]+"; systemctl is-active "+units, `\A(active\n){4}\z`)
}

func (s *systemdSite) readJournalByPriority() {
	n2, app := s.hosts["n2"], s.hosts["app"]
	// A command may end before the journal has noted its unit, but its identifier comes with the stream.
	awaitLine := func(h *systemdHost, program, priority, pattern string) {
		s.Helper()
		h.await(fmt.Sprintf("journalctl -o cat -t %s | grep -E '%s'", program, pattern))
		h.run(fmt.Sprintf("journalctl -o cat -t %s -p %s..%[2]s | grep -E '^%s' || echo none", program, priority, pattern), `\A`+pattern)
	}
	awaitLine(n2, "tae-node", "warning", `\{"level":"warn".*not on loopback`)
	awaitLine(n2, "tae-node", "info", `\{"level":"info".*"msg":"ready"`)

	n2.run("systemd-run tae-node status --dir /nowhere; systemd-run tae-backup-ship /nowhere offsite:")
	awaitLine(n2, "tae-node", "err", "tae-node: no node is running")
	awaitLine(n2, "tae-backup-ship", "err", "/nowhere: cannot ship")

	app.save("stores.yaml", "{version: 1, keyset: orders, stores: [{name: gone, path: gone, writers: [shop]}]}")
	app.run("systemd-run --unit watcher tae-client rotate --config /root/client.yaml --stores /root/stores.yaml --watch")
	awaitLine(app, "tae-client", "err", "time=[^ ]* level=ERROR ")
	app.run("systemctl stop watcher")

	// A service's own redirection inherits the variable.
	n2.run(`systemd-run --wait --quiet sh -c 'tae-node status --dir /nowhere 2>/root/said; tae-backup-ship /nowhere offsite: 2>>/root/said; true'; cat said`,
		`\Atae-node: .*\n/nowhere: `)
}

// drainingApplication makes 20 requests while it stops.
const drainingApplication = `[Service]
User=app
StateDirectory=shop
ExecStart=sleep infinity
ExecStop=sh -c 'for i in $$(seq 20); do sleep 0.1; curl -sS -d @/etc/order.json --unix-socket /run/tae-agent/transit.sock http://localhost/v1/transit/encrypt/orders; done > /var/lib/shop/last 2>&1'`

func (s *systemdSite) shutDownApplication() {
	app := s.hosts["app"]
	app.save("/etc/systemd/system/shop.service", drainingApplication)
	app.save("/etc/order.json", `{"plaintext":"bQ=="}`)
	app.run("useradd --system --user-group app; systemctl start shop")
	for _, block := range e2e.PageBlocks(s.T, "agent.md", "### Run it as a service") {
		app.run(strings.ReplaceAll(block.Text, "APP", "shop"))
	}
	// An application with After=multi-user.target needs no such step.
	app.run("systemctl show -P After multi-user.target | grep -ow tae-agent.service")

	app = s.restart("app")
	app.run(`grep -o '"ciphertext"' /var/lib/shop/last | wc -l; grep curl: /var/lib/shop/last || true`, `\A20\n\z`)
	app.await("systemctl is-active tae-agent")
}

func (s *systemdSite) loseOpsAddress() {
	n3 := s.hosts["n3"]
	n3.run("sed -i 's/10.0.0.3:9770/10.0.0.33:9770/' /var/lib/tae/node.yaml; systemctl stop tae-node")
	advice := n3.run("tae-node status --dir /var/lib/tae || true; "+nodeDoctor, "start it with `systemctl start tae-node`", "remedy: systemctl start tae-node")
	if strings.Contains(advice, "tae-node run") {
		s.Error("the advice runs the node outside its unit")
	}

	n3.run("systemctl start tae-node; "+nodeDoctor, `warn +operations port: .*10\.0\.0\.33`)
	n3.run("runuser -u nobody -- tae-node status --dir /var/lib/tae || echo $?", `\Atae-node: /var/lib/tae: permission denied; .*\n1\n\z`)
	n3.run("runuser -u nobody -- "+nodeDoctor, "permission denied; remedy: run this command as root")
	n3.run("ip address add 10.0.0.33/24 dev eth0")
	n3.await("curl -sf http://10.0.0.33:9770/readyz")
}
