//go:build system && linux && integration

package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/workspace"
)

// hostInventory takes the package. Node n2 gets the program beside the inventory instead, which
// is of the previous release.
const hostInventory = `
tae_nodes:
  hosts:
    n1: {ansible_host: "fd00::1", private_ip: 10.0.0.1, tae_package: %[1]q, tae_audit_retain_bytes: 6GiB,
      tae_audit_rclone_config: "{{ inventory_dir }}/n1-audit.conf"}
    n2: {ansible_host: "fd00::2", private_ip: 10.0.0.2, tae_program_source: "{{ inventory_dir }}/bin/tae-node"}
    n3: {ansible_host: "fd00::3", private_ip: 10.0.0.3, tae_package: %[1]q}
    n4: {ansible_host: "fd00::4", private_ip: 10.0.0.4, tae_package: %[1]q}
  vars:
    ansible_user: root
    ansible_become: false
    ansible_pipelining: true
    ansible_python_interpreter: /usr/bin/python3
    ansible_ssh_common_args: -F none -i {{ inventory_dir }}/id_ed25519 -o UserKnownHostsFile={{ inventory_dir }}/known_hosts
    tae_cluster: prod
    tae_rclone_config: "{{ inventory_dir }}/{{ inventory_hostname }}-rclone.conf"
    tae_settings:
      access_approvals: 2
      ops: "{{ private_ip }}:9770"
      auto_accept: true
      min_epoch_age: 29d
      rotation: {period: 30d, keysets: [orders], destroy_after: 30d, reporters: [rotator]}
    tae_keysets:
      orders: {threshold: 2}
`

// holdDpkgLock stands for an unattended upgrade. It ends once apt-get has run for three seconds.
const holdDpkgLock = `import fcntl, subprocess, time
lock = open("/var/lib/dpkg/lock-frontend", "w")
fcntl.lockf(lock, fcntl.LOCK_EX)
open("/run/locked", "w").close()
seen = 0
while seen < 6:
    seen += subprocess.call("grep -qsx apt-get /proc/[0-9]*/comm", shell=True) == 0
    time.sleep(0.5)
`

func TestSystemdPlaybook(t *testing.T) {
	t.Parallel()
	t.Run("oldest", func(t *testing.T) { testPlaybookOnHosts(t, testtier.Program(t, "ansible-playbook")) })
	t.Run("current", func(t *testing.T) { testPlaybookOnHosts(t, systemdInput(t, "TEST_TAE_CURRENT_ANSIBLE")) })
}

func testPlaybookOnHosts(t *testing.T, ansible string) {
	t.Parallel()
	n := newHostNetwork(t, "n1", "n2", "n3", "n4", "op")
	n1, n2, op := n.hosts["n1"], n.hosts["n2"], n.hosts["op"]
	n.serveOffsite()
	playbook, err := filepath.Abs("../../../../configs/ansible/playbook.yaml")
	e2e.OrFatal(t, err)
	sockets := workspace.ShortDir(t)
	deb := fmt.Sprintf("%s/tae-node-%s-linux-amd64.deb", os.Getenv("TEST_TAE_RELEASE"), releaseVersion(t))
	n.outside(`printf %s "$1" > inventory.yaml
		tar -xzf "$TEST_TAE_OLD_PACKAGES"/tae-*.tar.gz --strip-components 1 --wildcards '*/bin/tae-node'
		mkdir public
		for node in n1 n2 n3 n4; do
			bin/tae-node backup keygen -o $node.key > public/$node.recipient
			printf '[offsite]\ntype = webdav\nurl = http://op:8080/%s\n' $node > $node-rclone.conf
			printf '[audit]\ntype = webdav\nurl = http://op:8080/audit/%s\n' $node > $node-audit.conf
		done`, fmt.Sprintf(hostInventory, deb))
	play := func(succeeds bool, flags ...string) string {
		t.Helper()
		cmd := n.connected(append([]string{ansible, "-i", "inventory.yaml", playbook}, flags...)...)
		cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/bin", "HOME=" + n.dir, "LC_ALL=C.UTF-8", "ANSIBLE_SSH_CONTROL_PATH_DIR=" + sockets}
		out, err := cmd.CombinedOutput()
		t.Logf("ansible-playbook %q\n%s", flags, out)
		if (err == nil) != succeeds {
			t.Fatalf("got %v, want success: %v", err, succeeds)
		}
		if strings.Contains(string(out), "WARNING]") {
			t.Error("the playbook draws a warning")
		}
		return string(out)
	}
	const asksForRestart = "uses the changes only after"

	n1.run("systemd-run --unit=lock python3 -c \"$(cat <<'END'\n" + holdDpkgLock + "END\n)\"")
	n1.await("test -e /run/locked")
	if strings.Contains(play(true), asksForRestart) {
		t.Error("a new node needs a restart")
	}
	n1.run("! systemctl is-active lock")
	if out := play(false, "--check", "--tags", "identity"); strings.Count(out, `"msg": "This playbook has no check mode`) != 4 || strings.Count(out, "TASK [") != 1 {
		t.Error("the playbook does not refuse a dry run at once")
	}
	op.run(`apt install -y /release/tae-client-*.deb
		for node in n1 n2 n3 n4; do scp $node:/etc/tae/$node.pub .; done
		tae-client init --name rotator --keyset orders --encryption-checks full n1.pub n2.pub n3.pub n4.pub
		cat cluster.yaml`, "/ip6/fd00::2/tcp/7700")
	key := strings.TrimSpace(op.run("grep -o 'ed25519:[0-9a-f]*' rotator.pub"))
	const accessFile = "{version: 1, serial: %d, clients: {rotator: {keys: [%q], rights: {orders: {encrypt: true, decrypt: %v, rotate: true}}}}}"
	n.outside(`echo "$1" > granted.yaml; echo "$2" > revoked.yaml`, fmt.Sprintf(accessFile, 1, key, true), fmt.Sprintf(accessFile, 2, key, false))
	clients := "tae_access_file=" + n.dir + "/granted.yaml"

	t.Log("a passphrase that systemd decrypts, by the drop-in and by an edited unit")
	for _, h := range []*systemdHost{n1, n2} {
		h.run("systemd-creds encrypt --with-key=host --name=tae /etc/tae/passphrase /etc/tae/passphrase.cred; mv /etc/tae/passphrase .")
	}
	const encrypted = "LoadCredentialEncrypted=tae:/etc/tae/passphrase.cred"
	n1.run(`mkdir /etc/systemd/system/tae-node.service.d
		printf '[Service]\nLoadCredential=\n` + encrypted + `\n' > /etc/systemd/system/tae-node.service.d/override.conf`)
	n2.run("sed -i 's|^LoadCredential=.*|" + encrypted + "|' /etc/systemd/system/tae-node.service")
	play(true, "-e", clients)
	for _, h := range []*systemdHost{n1, n2} {
		h.run("systemctl daemon-reload; systemctl restart tae-node")
		h.await(fmt.Sprintf("curl -sf http://10.0.0.%d:9770/readyz", hostNumbers[h.name]))
		h.run("systemctl is-active tae-backup-ship.timer tae-backup-ship.path; systemctl start tae-backup-ship")
		h.run("tae-node doctor --dir /var/lib/tae || true", "rotation: keyset orders is on schedule")
	}
	op.run("echo 'my secret' | tae-client --config client.yaml encrypt | tae-client --config client.yaml decrypt; ls /srv/offsite/n[12]/current/manifest", "my secret")

	n1.run("systemctl is-active tae-audit-ship.timer; systemctl start tae-audit-ship; cat /var/lib/tae/node.yaml", "retain_bytes: 6442450944")

	t.Log("a newer program")
	n.outside(`cp "$1/tae-node" bin/`, e2e.Bin)
	n2.keepsNode("the playbook", func() {
		repeated := play(true, "-e", clients)
		if strings.Count(repeated, " changed=0 ") != 4 {
			t.Error("a repeated run changed something")
		}
		if strings.Count(repeated, "keeps its installed version") != 4 {
			t.Error("the playbook does not say that it upgraded nothing")
		}
		invalid := "{tae_settings: {min_epoch_age: soon}}"
		out := play(false, "-e", clients, "-e", "tae_upgrade=true", "-e", invalid, "--limit", "n2")
		if !strings.Contains(out, "failed to validate") {
			t.Error("an invalid setting is not refused")
		}
		if !strings.Contains(out, asksForRestart) {
			t.Error("a run that has replaced the program and then failed does not ask for a restart")
		}
	})
	n2.run("tae-node config validate --dir /var/lib/tae; tae-node doctor --dir /var/lib/tae || true", "warn +installed version")
	n2.keepsNode("the playbook", func() {
		play(true, "-e", clients, "-e", "{tae_audit_rclone_config: "+n.dir+"/n2-audit.conf, tae_audit_retain_bytes: 4GiB}", "--limit", "n2")
	})
	n2.run("systemctl is-active tae-audit-ship.timer; systemctl start tae-audit-ship; cat /var/lib/tae/node.yaml", "retain_bytes: 8589934592")
	op.run("ls /srv/offsite/audit/n1/*/audit-* /srv/offsite/audit/n2/*/audit-*")
	n1.keepsNode("the playbook", func() {
		out := play(true, "-e", clients, "-e", "tae_upgrade=true", "-e", "{tae_settings: {log_level: debug}}", "--limit", "n1")
		if !strings.Contains(out, asksForRestart) {
			t.Error("the playbook does not ask for a restart")
		}
	})

	t.Log("a revocation beside a dead node, whose descriptor is missing")
	n.hosts["n4"].await("systemctl start tae-backup-ship")
	n.hosts["n4"].powerOff()
	n.outside("mv public/n4.pub .")
	revoked := "tae_access_file=" + n.dir + "/revoked.yaml"
	failures := play(false, "-e", revoked)
	for _, node := range e2e.OrdersNodes[:3] {
		if !strings.Contains(failures, node+" is in order, but the run ends here because it failed on n4") {
			t.Errorf("%s does not name the dead host", node)
		}
		n.hosts[node].run("tae-node policy test rotator orders decrypt --running --dir /var/lib/tae || echo exit $?", "exit 11")
	}

	t.Log("a rebuilt machine")
	n.outside("cp n4.pub public/")
	n4 := n.boot("n4")
	refuses := func() {
		t.Helper()
		if !strings.Contains(play(false, "-e", revoked, "--limit", "n4"), "n4 does not have the identity in") {
			t.Error("the playbook does not say that the identity is lost")
		}
		n.outside("cmp n4.pub public/n4.pub")
	}
	refuses()
	n4.run("find /var/lib/tae /etc/tae -mindepth 1", `\A\z`)
	n4.run("tae-node init --dir /var/lib/tae --name n4 --watch-config --destroy-min-wait 7d --new-passphrase-file /etc/tae/passphrase " +
		"--backup-dir /var/backups/tae --backup-recipient " + n.outside("cat public/n4.recipient"))
	refuses()
	n4.run("find /var/lib/tae /etc/tae /var/backups/tae -mindepth 1 -delete")

	t.Log("its restore")
	op.run(`apt install -y /release/tae-node-*.deb
		cp -R /srv/offsite/n4/current n4-backup
		(umask 077; echo '` + n.outside("cat n4.key") + `' > n4-backup.key)`)
	block := e2e.BlockWith(t, e2e.PageBlocks(t, "recovery.md", "## One node is lost"), "backup send")
	op.run(strings.NewReplacer("NAME", "n4", "backup send", "backup send --yes", "backup receive", "backup receive --no-start").Replace(block.Text))
	play(true, "-e", revoked, "--limit", "n4")
	n4.await("curl -sf http://10.0.0.4:9770/readyz")
	n4.await("tae-node policy test rotator orders decrypt --running --dir /var/lib/tae 2>&1 | grep 'may not decrypt'")
}
