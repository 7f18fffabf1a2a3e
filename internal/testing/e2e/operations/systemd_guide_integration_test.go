//go:build system && linux && integration

package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// A systemdSite follows the manual on hosts. The operators have a directory each on the host op.
type systemdSite struct {
	*hostNetwork
	version string
	codes   map[string]string // by node, as backup verify printed them
}

func releaseVersion(t *testing.T) string { return versionIn(t, "TEST_TAE_RELEASE") }

// versionIn returns the version of the packages in the directory that a variable names.
func versionIn(t *testing.T, variable string) string {
	packages, err := filepath.Glob(systemdInput(t, variable) + "/tae-node-*-linux-amd64.deb")
	if err != nil || len(packages) != 1 {
		t.Fatalf("got the packages %q, %v, want one", packages, err)
	}
	return strings.TrimSuffix(strings.TrimPrefix(filepath.Base(packages[0]), "tae-node-"), "-linux-amd64.deb")
}

// script returns a machine's host, and a text of the manual with what a person would fill in or answer.
func (s *systemdSite) script(machine, text string) (*systemdHost, string) {
	node := nodeOf(machine)
	text = strings.NewReplacer("NAME", node, "VERSION", s.version, "CODE", s.codes[node], "PRIVATE_IP", fmt.Sprint("10.0.0.", hostNumbers[node]),
		"apt install", "apt install -y", "backup send", "backup send --yes",
		"audit-rclone.conf config", "audit-rclone.conf config create audit webdav url=http://op:8080/audit/"+node,
		"rclone.conf config", "rclone.conf config create offsite webdav url=http://op:8080/"+node).Replace(text)
	if strings.HasPrefix(machine, "op") {
		return s.hosts["op"], fmt.Sprintf("mkdir -p %s; cd %[1]s; export RCLONE_CONFIG_OFFSITE_TYPE=webdav RCLONE_CONFIG_OFFSITE_URL=http://op:8080/%s\n%s", machine, node, text)
	}
	return s.hosts[machine], text
}

func (s *systemdSite) run(machine, text string, patterns ...string) string {
	s.Helper()
	h, script := s.script(machine, text)
	return h.run(script, patterns...)
}

// follow runs a block on the given machines, or else on those that it names.
func (s *systemdSite) follow(block e2e.PageBlock, machines ...string) (printed string) {
	s.Helper()
	if len(machines) == 0 {
		machines = block.Machines
	}
	for _, machine := range machines {
		printed += s.run(machine, block.Text)
	}
	for line := range strings.Lines(block.Output) {
		if !e2e.ShownLine(line).MatchString(printed) {
			s.Errorf("%sdoes not print\n%s", block.Text, line)
		}
	}
	return printed
}

// decrypts checks that the cluster still has its keys, and that a node takes part.
func (s *systemdSite) decrypts(withNode string) {
	s.Helper()
	s.hosts[withNode].await("tae-node keyset list --dir /var/lib/tae | grep ' active'")
	others := []string{"n3", "n4"}
	for _, node := range others {
		s.run(node, "systemctl stop tae-node")
	}
	s.hosts["app"].await("tae-client --config client.yaml decrypt --aad demo secret.tae | grep -x 'my secret'")
	for _, node := range others {
		s.run(node, "systemctl start tae-node")
		s.hosts[node].await(fmt.Sprintf("curl -sf http://10.0.0.%d:9770/readyz", hostNumbers[node]))
	}
}

// Nodes n2 and n4 are installed from the package, and n3 from the archive. n1 starts with the archive
// of the previous release, and moves to the package.
func TestSystemdGuide(t *testing.T) {
	t.Parallel()
	s := &systemdSite{newHostNetwork(t, "n1", "n2", "n3", "n4", "app", "op"), releaseVersion(t), map[string]string{}}
	for _, h := range s.hosts {
		h.run("cp /release/* .")
	}
	s.install()
	s.backUp()
	s.moveToPackage()
	s.shipAuditLogs()
	s.check()
	s.monitor()
	s.removeAndReinstall()
	s.upgradeAndPurge()
	s.recoverNode()
	s.runAgent()
	s.runRotator()
	s.serveVolume()
}

func (s *systemdSite) install() {
	guide := func(heading string) []e2e.PageBlock { return e2e.PageBlocks(s.T, "install.md", heading) }
	byHand := func(heading string) []e2e.PageBlock { return e2e.PageBlocks(s.T, "install-by-hand.md", heading) }
	packages := guide("## 1. Install the programs")
	if out := s.follow(packages[0], "n2", "n4") + s.follow(packages[1]); strings.Contains(out, "warning") {
		s.Error("a package warns on a new machine")
	}
	s.run("n2", "systemctl list-units --state=active --no-legend 'tae-*'; systemctl list-unit-files --state=enabled --no-legend 'tae-*' || true", `\A\z`)
	archive := e2e.PageBlocks(s.T, "install-other.md", "## Without packages")[0]
	s.follow(archive, "n3")
	s.run("n1", strings.Replace(archive.Text, "tae-VERSION-", "/upgraded/tae-*-", 1))
	s.run("op", "tar -xzf ../tae-VERSION-linux-amd64.tar.gz --strip-components 1; install -m 755 bin/tae-node /usr/local/bin/")

	initialize := byHand("## 2. Initialize each node")
	s.follow(initialize[0])
	for _, op := range initialize[0].Machines {
		s.run(op, "scp NAME.recipient NAME:")
	}
	s.follow(initialize[1], "n1", "n2", "n3", "n4")
	for _, machine := range []string{"app", "n1", "n2", "n3", "n4", "op1", "op2", "op3", "op4"} {
		s.run(machine, "for node in n1 n2 n3 n4; do [ -e $node.pub ] || scp $node:$node.pub .; done")
	}
	s.follow(byHand("## 3. Build the cluster file")[0])

	start := byHand("## 4. Start the nodes")[0]
	s.follow(start, "n2")
	s.run("n2", "tae-node doctor --dir /var/lib/tae || true", "process: the node is running") // at once, and without a quorum
	s.follow(start, "n1", "n3", "n4")

	var operators sync.WaitGroup
	create := byHand("## 5. Create a keyset")[0]
	for _, node := range create.Machines {
		s.hosts[node].await("tae-node keyset list --dir /var/lib/tae")
	}
	for _, node := range create.Machines {
		operators.Go(func() {
			if out, err := s.hosts[node].command(create.Text).CombinedOutput(); err != nil {
				s.Errorf("%s: %v\n%s", node, err, out)
			}
		})
	}
	operators.Wait()
	application := byHand("## 6. Add an application")
	s.follow(application[0])
	s.approve(firstAccessFile(s.T, s.run("app", "cat shop.pub")), "in force on n1, n2, n3, n4")
	s.follow(guide("## 3. Encrypt and decrypt")[0])
}

// approve puts an access file in force by the guide's command, on two nodes of this release.
func (s *systemdSite) approve(file, want string) {
	s.Helper()
	command := e2e.PageBlocks(s.T, "install-by-hand.md", "## 6. Add an application")[2].Text
	script := "cat > access.yaml <<'END'\n" + file + "END\n" + strings.TrimSpace(command) + " --yes"
	s.run("n2", script, "needs 1 more approval")
	s.run("n3", script, want)
}

func (s *systemdSite) backUp() {
	s.serveOffsite()
	s.follow(e2e.PageBlocks(s.T, "install.md", "## Ship the backups")[0])
	confirm := e2e.PageBlocks(s.T, "install.md", "## Confirm the backups")
	for _, op := range confirm[0].Machines {
		_, code, _ := strings.Cut(s.follow(confirm[0], op), "tae-node backup confirm ")
		s.codes[nodeOf(op)], _, _ = strings.Cut(code, "\n")
		s.follow(confirm[1], nodeOf(op))
	}
}

func (s *systemdSite) shipAuditLogs() {
	s.follow(e2e.PageBlocks(s.T, "install.md", "## Ship the audit logs")[0])
	s.run("op", "tae-node audit verify /srv/offsite/audit", "n1 ", "n2 ", "n3 ", "n4 ")

	// These commands run in the sandboxes of the two units, with the package and without.
	for _, node := range []string{"n2", "n3"} {
		s.run(node, `mkdir /run/systemd/system/tae-audit-ship.service.d
			cat > /run/systemd/system/tae-audit-ship.service.d/look.conf <<'END'
[Service]
ExecStartPost=sh -c 'test "$$(ls -A /var/lib/tae)" = audit && ! touch /var/lib/tae/audit/new && ! ls /var/backups/tae'
END
			systemctl daemon-reload; systemctl start tae-audit-ship; rm -r /run/systemd/system/tae-audit-ship.service.d; systemctl daemon-reload
			test -s /var/lib/tae-audit-ship/rclone.conf
			nsenter -m -t $(systemctl show -P MainPID tae-node) sh -c 'test -e /var/lib/tae/node.key && test ! -e /var/lib/tae-audit-ship/rclone.conf'
			tae-node doctor --dir /var/lib/tae || true`, "ok +audit shipping")
	}
}

func (s *systemdSite) check() {
	for _, node := range e2e.OrdersNodes {
		s.hosts[node].await("tae-node doctor --dir /var/lib/tae | grep '^ok *backup'") // it has noticed the shipment
	}
	for _, check := range e2e.PageBlocks(s.T, "install.md", "## Check the installation") {
		if out := s.follow(check); regexp.MustCompile(`(?m)^warn`).MatchString(out) {
			s.Error("the installation has warnings")
		}
	}
}

func (s *systemdSite) moveToPackage() {
	install, rest, _ := strings.Cut(e2e.PageBlocks(s.T, "install-other.md", "## Move from an archive to the package")[0].Text, "\n")
	s.hosts["n1"].keepsNode("the package", func() {
		s.run("n1", install, "/usr/local/bin/tae-node shadows", "/etc/systemd/system/tae-node.service shadows .* drop-in")
		s.run("n1", "apt purge -y tae-node; systemctl is-enabled tae-node") // the unit is not the package's
		s.run("n1", install)
	})
	s.run("n1", "/usr/bin/tae-node doctor --dir /var/lib/tae || true", "warn +installed version: this program is .*, but the node runs")
	s.run("n1", rest+"tae-node doctor --dir /var/lib/tae || true", "process: the node is running")
	s.run("n1", "systemctl show -p Type -p FragmentPath -p UnitFileState tae-node; readlink /proc/$(systemctl show -P MainPID tae-node)/exe",
		"Type=notify", "lib/systemd/system/tae-node.service", "UnitFileState=enabled", "(?m)^/usr/bin/tae-node$")
	s.run("n1", "systemctl start tae-backup-ship; ! journalctl -u tae-node | grep -i restored")
	s.decrypts("n1")
}

// monitor runs Prometheus with the manual's configuration and the package's rules.
func (s *systemdSite) monitor() {
	for _, block := range e2e.PageBlocks(s.T, "operations/monitoring.md", "## Metrics and alerts") {
		e2e.OrFatal(s.T, os.WriteFile(filepath.Join(s.dir, block.File), []byte(block.Text), 0o600))
	}
	for _, rules := range []string{"alerts.yaml", "client-alerts.yaml"} {
		text, err := s.hosts["n2"].command("cat /usr/share/tae-node/prometheus/" + rules).Output()
		e2e.OrFatal(s.T, err)
		e2e.OrFatal(s.T, os.WriteFile(filepath.Join(s.dir, rules), text, 0o600))
	}
	server := s.connected("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=metrics", "--web.listen-address=127.0.0.1:9090", "--log.level=warn")
	server.Stderr = s.Output()
	e2e.OrFatal(s.T, server.Start())
	defer func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	}()
	s.eventually("the metrics of four nodes", func() bool {
		out, _ := s.connected("promtool", "query", "instant", "http://127.0.0.1:9090", `count(tae_quorum_margin{job="tae"} == 2)`).Output()
		return strings.Contains(string(out), "=> 4 ")
	})
}

// removeAndReinstall removes the package without purging it.
func (s *systemdSite) removeAndReinstall() {
	n4 := s.hosts["n4"]
	const install, enabled = "apt install -y ./tae-node-*.deb", "systemctl is-enabled tae-node tae-backup-ship.timer tae-backup-ship.path"
	n4.keepsNode("a removal that policy-rc.d restricts", func() {
		n4.run(`printf '#!/bin/sh\nexit 101\n' > /usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
			apt remove -y tae-node; rm /usr/sbin/policy-rc.d`)
		n4.run(install)
	})
	n4.run("apt remove -y tae-node")
	n4.run("systemctl list-units --state=active --no-legend 'tae-*'", `\A\z`)
	n4.run(install, "tae-node is enabled, but does not run")
	n4.run(enabled, `\A(enabled\n){3}\z`)
	n4.run("systemctl start tae-node tae-audit-ship.timer tae-backup-ship.timer tae-backup-ship.path")
}

// upgradeAndPurge runs the scripts of both package formats. Installing the same version again runs
// those of an upgrade.
func (s *systemdSite) upgradeAndPurge() {
	n2 := s.hosts["n2"]
	const secrets = "id tae; sha256sum /etc/tae/* /var/lib/tae/seal.tae /var/lib/tae/keysets/* /var/backups/tae/*-1-1.age; ls /var/lib/tae/audit /var/lib/tae/*.tae"
	n2.run("chmod 710 /var/backups/tae; echo '$nrconf{restart} = q(a);' > /etc/needrestart/conf.d/automatic.conf")
	for _, manager := range []struct{ upgrade, purge, next string }{
		{"apt reinstall -y ./tae-node-*.deb; needrestart -l", "apt purge -y tae-node", "rpm -i --nodeps tae-node-*.rpm"},
		{"rpm -U --nodeps --force tae-node-*.rpm", "rpm -e --nodeps tae-node", "apt install -y ./tae-node-*.deb"},
	} {
		n2.keepsNode("an upgrade", func() { n2.run(manager.upgrade, "until you restart it") })
		kept := n2.run(secrets)
		n2.run(manager.purge, "keeps the user tae")
		n2.run("systemctl list-units --state=active --no-legend 'tae-*'; find /etc/systemd /usr/bin /usr/lib/systemd /usr/share -name 'tae-*'", `\A\z`)
		if n2.run(secrets) != kept {
			s.Errorf("%s changed the node's files", manager.purge)
		}
		n2.run(manager.next)
		n2.run("systemctl enable --now tae-node tae-backup-ship.timer tae-backup-ship.path; ! journalctl -u tae-node | grep -i restored")
		s.decrypts("n2")
	}
}

// recoverNode restores n1 on a new machine from its shipped backup.
func (s *systemdSite) recoverNode() {
	s.boot("n1").run("cp /release/*.deb .")
	s.follow(e2e.PageBlocks(s.T, "install.md", "## 1. Install the programs")[0], "n1")
	s.run("op1", "rm -r NAME-backup")
	s.follow(e2e.BlockWith(s.T, e2e.PageBlocks(s.T, "recovery.md", "## Fetch a backup"), "rclone copy"), "op1")
	restore := e2e.PageBlocks(s.T, "recovery.md", "## One node is lost")
	if out := s.follow(e2e.BlockWith(s.T, restore, "backup send")); strings.Contains(out, "warning:") {
		s.Error("the restore has warnings")
	}
	s.run("n1", "systemctl is-enabled tae-node; find /var/lib/tae /var/backups/tae ! -user tae; stat -c '%U %a' /etc/tae/passphrase", `\Aenabled\nroot 600\n\z`)
	s.follow(e2e.PageBlocks(s.T, "install.md", "## Ship the backups")[0], "n1")
	s.hosts["n1"].await("curl -sf http://10.0.0.1:9770/readyz")
	s.decrypts("n1")
	s.follow(e2e.PageBlocks(s.T, "install.md", "## Ship the audit logs")[0], "n1")
	s.run("op", "tae-node audit find /srv/offsite/audit/n1", "the log of n1 starts again", "shop +decrypt")
}

// runAgent, runRotator and serveVolume install the units of the client's package as the guides say.
func (s *systemdSite) runAgent() {
	s.run("app", `systemctl list-unit-files --no-legend 'tae-*' || true`, `\A\z`)
	s.run("app", "useradd --system --user-group app")
	s.follow(e2e.PageBlocks(s.T, "agent.md", "### Run it as a service")[0], "app")
	s.run("app", `curl -sS --unix-socket /run/tae-agent/transit.sock -d '{"plaintext":"bQ=="}' http://localhost/v1/transit/encrypt/orders`, `"ciphertext"`)
	s.run("app", "systemctl is-active tae-agent.socket")
	for host, unit := range map[string]string{"app": "tae-agent", "n2": "tae-node"} {
		s.run(host, "cat /proc/$(systemctl show -P MainPID "+unit+")/timerslack_ns", `\A1000000\s*\z`)
	}
}

func (s *systemdSite) runRotator() {
	prepare := e2e.PageBlocks(s.T, "rotation.md", "## Prepare the rotator")
	s.run("app", `install -d -m 700 -o app -g app /etc/tae-rotate /var/invoices
		install -o app n?.pub /etc/tae-rotate
		install -o app secret.tae /var/invoices
		cd /etc/tae-rotate
		echo '{version: 1, keyset: orders, stores: [{name: invoices, path: /var/invoices, writers: [shop]}]}' > stores.yaml
		runuser -u app -- `+e2e.BlockWith(s.T, prepare, "tae-client init").Text)
	key := regexp.MustCompile(`ed25519:\w+`).FindString(s.run("app", "cat /etc/tae-rotate/rotator.pub"))
	entry := regexp.MustCompile(`(?m)^(.)`).ReplaceAllString(strings.Replace(e2e.BlockWith(s.T, prepare, "rotate: true").Text, "ed25519:...", key, 1), "  $1")
	s.approve(strings.Replace(firstAccessFile(s.T, s.run("app", "cat shop.pub")), "serial: 1", "serial: 2", 1)+entry, "in force on n1, n2, n3, n4")
	unattended := e2e.PageBlocks(s.T, "rotation.md", "## Unattended rotation")
	s.follow(unattended[slices.IndexFunc(unattended, e2e.InstallsUnit)], "app")
	s.hosts["n2"].await("tae-node keyset usage orders --dir /var/lib/tae | grep 'invoices.*clean'")
}

func (s *systemdSite) serveVolume() {
	s.run("app", "tae-client --config client.yaml volume create --size 16MiB disk.vol")
	s.follow(e2e.PageBlocks(s.T, "volumes.md", "## Serve it at boot")[0], "app")
	const volume, agent = "test -S /run/tae-volume/disk/nbd.sock; systemctl show -P MainPID tae-volume@disk", "systemctl show -P MainPID tae-agent"
	volumeBefore, agentBefore := s.run("app", volume), s.run("app", agent)
	s.run("app", "apt reinstall -y ./tae-client-*.deb; needrestart -l -r a", "served volumes run the previous program")
	if s.run("app", volume) != volumeBefore {
		s.Error("needrestart has restarted the volume")
	}
	if s.run("app", agent) == agentBefore {
		s.Error("needrestart has not restarted the agent, so it may not have looked at the volume")
	}
}
