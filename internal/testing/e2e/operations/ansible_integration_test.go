//go:build system && integration

package operations

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/workspace"
)

// fakeSystemctl stands for systemd, which a test cannot run. It marks units as enabled or
// started, and the test starts the node of a started unit.
const fakeSystemctl = `#!/bin/sh
unit=$(dirname "$0")/$2
case $1 in
show)
	echo LoadState=loaded
	if [ -e "$unit.start" ]; then echo ActiveState=active; else echo ActiveState=inactive; fi ;;
is-enabled) test -e "$unit.enable" ;;
enable | start) touch "$unit.$1" ;;
daemon-reload) ;;
*) exit 2 ;;
esac
`

// playbookInventory takes the test's directory, the programs, three addresses, the user and
// group, and a client's key. Each host has a directory of its own.
const playbookInventory = `
tae_nodes:
  hosts:
    n3: {tae_address: "%[5]s"}
    n2: {tae_address: "%[4]s"}
    n1: {tae_address: "%[3]s"}
  vars:
    ansible_connection: local
    ansible_become: false
    ansible_pipelining: true
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    tae_program_source: %[2]s/tae-node
    tae_program: %[1]s/{{ inventory_hostname }}/tae-node
    tae_node_dir: %[1]s/{{ inventory_hostname }}/node
    tae_config_dir: %[1]s/{{ inventory_hostname }}/etc
    tae_backup_dir: %[1]s/{{ inventory_hostname }}/backups
    tae_unit_file: %[1]s/systemd/{{ inventory_hostname }}.service
    tae_user: "%[6]s"
    tae_group: "%[7]s"
    tae_cluster: prod
    tae_audit_retain_bytes: 8GiB
    tae_keysets:
      orders: {threshold: 2}
    tae_clients:
      shop: {key: "%[8]s", grant: ["orders=encrypt,decrypt"], revoke: ["orders=rotate"]}
    tae_removed_clients: [old]
`

func TestIntegrationAnsiblePlaybook(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	ansible := testtier.Program(t, "ansible-playbook")
	playbook, err := filepath.Abs("../../../../configs/ansible/playbook.yaml")
	e2e.OrFatal(t, err)
	self, err := user.Current()
	e2e.OrFatal(t, err)
	group, err := user.LookupGroupId(self.Gid)
	e2e.OrFatal(t, err)
	dir := workspace.ShortDir(t)
	s := &e2e.Site{T: t, Dir: dir}
	nodes := []string{"n1", "n2", "n3"}
	for _, name := range append([]string{"public", "systemd", "app"}, nodes...) {
		s.Check(os.Mkdir(s.Path(name), 0o700))
	}
	s.Check(os.WriteFile(s.Path("systemd/systemctl"), []byte(fakeSystemctl), 0o700))
	for _, name := range nodes {
		printed := s.Exec("tae-node backup keygen -o " + name + "-backup.key")
		s.Write("public/"+name+".recipient", regexp.MustCompile(`age1pq1\w+`).FindString(printed))
	}
	key := regexp.MustCompile(`ed25519:\w+`).FindString(s.Exec("tae-client keygen -o app/client.key"))
	s.Write("app/client.yaml", "version: 1\ncluster: ../n1/node/cluster.yaml\nkey_file: client.key\nkeyset: orders\n")
	s.Write("inventory.yaml", fmt.Sprintf(playbookInventory, dir, e2e.Bin, s.FreeAddress(), s.FreeAddress(), s.FreeAddress(), self.Username, group.Name, key))

	play := func(log string, flags ...string) *e2e.SiteProcess {
		out, err := os.Create(s.Path(log))
		s.Check(err)
		defer out.Close()
		cmd := exec.CommandContext(t.Context(), ansible, append(flags, "-i", s.Path("inventory.yaml"), playbook)...)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + s.Path("systemd") + ":/usr/bin:/bin", "HOME=" + dir, "ANSIBLE_REMOTE_TMP=" + s.Path("tmp"), "LC_ALL=C.UTF-8"}
		cmd.Stdout = out
		cmd.Stderr = out
		s.Check(cmd.Start())
		return &e2e.SiteProcess{Cmd: cmd, Site: s, Log: log}
	}
	const contradictory = `{tae_clients: {old: {key: k}, shop: {key: k, grant: ["a=encrypt,decrypt", "b=encrypt", "c=encrypt"], revoke: ["a=decrypt", b, "c=decrypt"]}}}`
	play("refused.log", "-e", contradictory).Expect(2, `revoked or removed: old shop:a=encrypt,decrypt shop:b=encrypt"`)

	first, running := play("first.log"), map[string]*e2e.SiteProcess{}
	for _, name := range nodes {
		s.Await("the start of "+name, func() bool {
			_, err := os.Stat(s.Path("systemd/" + name + ".service.start"))
			if err != nil && strings.Contains(first.Printed(), "PLAY RECAP") {
				t.Fatalf("the playbook did not start %s:\n%s", name, first.Printed())
			}
			return err == nil
		})
		command := regexp.MustCompile(`(?m)^ExecStart=(.*)$`).FindStringSubmatch(s.Read("systemd/" + name + ".service"))[1]
		if !strings.HasPrefix(command, s.Path(name)) || !strings.HasSuffix(command, s.Path(name+"/node")) {
			t.Fatalf("the unit of %s starts %s", name, command)
		}
		running[name] = s.StartFrom("", command)
	}
	first.Expect(0, "PLAY RECAP")

	for _, name := range nodes {
		if text := s.Read(name + "/node/node.yaml"); !strings.Contains(text, "auto_accept: false") || !strings.Contains(text, "watch_config: true") {
			t.Errorf("want watch_config and no auto_accept on %s:\n%s", name, text)
		} else if !strings.Contains(text, "retain_bytes: 8589934592") {
			t.Errorf("want a bound on the audit log of %s:\n%s", name, text)
		}
	}
	s.Write("plain", "my secret")
	s.Exec("tae-client encrypt -o secret.tae plain")
	s.Start("tae-client decrypt secret.tae").Expect(0, "my secret")

	// The bound is only for new nodes.
	if out := play("second.log", "-e", "tae_audit_retain_bytes=1GiB").Expect(0, "PLAY RECAP"); strings.Count(out, " changed=0 ") != len(nodes) {
		t.Errorf("the second run changed something:\n%s", out)
	}

	t.Log("n3 has lost its identity, and a right is revoked")
	descriptor := s.Read("public/n3.pub")
	const revocation = `{tae_clients: {shop: {key: %q, revoke: ["orders=decrypt"]}}}`
	withoutN3 := `{tae_node_dir: "` + dir + `/{{ inventory_hostname | replace('n3', 'rebuilt') }}/node"}`
	lost := play("lost.log", "-e", fmt.Sprintf(revocation, key), "-e", withoutN3)
	out := lost.Expect(2, "n3 does not have the identity in")
	if strings.Count(out, "because it failed on n3") != 2 {
		t.Errorf("want n1 and n2 to fail because of n3:\n%s", out)
	}
	if _, err := os.Stat(s.Path("rebuilt")); err == nil || s.Read("public/n3.pub") != descriptor {
		t.Error("n3 got a new identity")
	}
	s.Start("tae-client decrypt secret.tae").Expect(11, "denied")

	t.Log("an access file grants it again, and a deleted line revokes it although the run fails on n3")
	s.Nodes = running
	for _, name := range nodes {
		s.StopNode(name, syscall.SIGTERM)
		s.Write(name+"/node/node.yaml", s.Read(name+"/node/node.yaml")+"access_approvals: 2\n")
		s.Nodes[name] = s.Start("tae-node run --dir " + name + "/node")
		s.Nodes[name].AwaitOutput(`"ready"`)
	}
	withFile := fmt.Sprintf("{tae_access_file: %s, tae_settings: {access_approvals: 2}, tae_clients: {}, tae_removed_clients: []}", s.Path("access.yaml"))
	file := "version: 1\nserial: 1\nclients:\n  shop:\n    keys: [" + key + "]\n    rights:\n      orders:\n        encrypt: true\n"
	s.Write("access.yaml", file+"        decrypt: true\n")
	play("granted.log", "-e", withFile).Expect(0, "PLAY RECAP")
	s.Start("tae-client decrypt secret.tae").Expect(0, "my secret")
	s.Write("access.yaml", strings.Replace(file, "serial: 1", "serial: 2", 1))
	play("revoked.log", "-e", withFile, "-e", withoutN3).Expect(2, "because it failed on n3")
	s.Start("tae-node access status --dir n3/node").Expect(0, "version 2: in force on n1, n2, n3")
	s.Start("tae-client decrypt secret.tae").Expect(11, "denied")
}
