package bootstrap

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/tae/tae/internal/cli/exit"
)

func TestRefusedNodeWritesNothing(t *testing.T) {
	apart := Paths{"node", "node-passphrase", "node-backups"}
	for want, c := range map[string]struct {
		paths Paths
		files []string
		code  int
	}{
		"--passphrase-file: must be outside":  {Paths{"node", "node/passphrase", "backups"}, nil, exit.Usage},
		"--backup-dir: must be outside":       {Paths{"node", "passphrase", "node/copy"}, nil, exit.Usage},
		"n1.pub exists, but node has no node": {apart, []string{"n1.pub"}, exit.Config},
		"has lost cluster.yaml":               {apart, []string{"node/node.key", "node/setup.txt", "node/keysets"}, exit.Config},
	} {
		t.Run(want, func(t *testing.T) {
			t.Chdir(t.TempDir())
			must(t, os.Mkdir("node", 0o700))
			for _, file := range c.files {
				must(t, os.WriteFile(file, nil, 0o600))
			}
			n := Node{Paths: c.paths, Terms: Terms{"prod", 4, 2}, Name: "n1", Addr: "127.0.0.1:7700"}
			wantError(t, n.Run(t.Context(), typing()), c.code, want)
			for _, file := range []string{n.Passphrase, n.Backups, "node/node.yaml", "node/cluster.yaml"} {
				if exists(file) {
					t.Errorf("%s was written", file)
				}
			}
		})
	}
}

func TestRepeatCorrectsFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	recipient := func() string {
		key, err := age.GenerateHybridIdentity()
		must(t, err)
		return key.Recipient().String()
	}
	path := func(name string) string {
		path, err := filepath.Abs(name)
		must(t, err)
		return path
	}
	n := Node{Paths: Paths{path("node"), path("passphrase"), path("backups")}, Terms: Terms{"prod", 5, 2}, Name: "n1", Addr: "127.0.0.1:7700", Recipient: recipient(), Spare: true}
	must(t, n.Run(t.Context(), typing()))
	read := func() string {
		text, err := os.ReadFile("node/node.yaml")
		must(t, err)
		return string(text)
	}
	must(t, os.WriteFile("node/node.yaml", []byte(read()+"min_epoch_age: 2h # mine\n"), 0o600))

	n.Terms.T, n.Ops, n.Backups, n.Recipient = 3, "127.0.0.1:9100", path("elsewhere"), recipient()
	must(t, n.Run(t.Context(), typing()))
	corrected := read()
	for _, want := range []string{"access_approvals: 3", "order_approvals: 3", n.Ops, n.Backups, n.Recipient, "min_epoch_age: 2h # mine"} {
		if !strings.Contains(corrected, want) {
			t.Errorf("node.yaml lacks %.40q", want)
		}
	}

	must(t, os.Mkdir("used", 0o700))
	must(t, os.WriteFile("used/node.age", nil, 0o600))
	for want, change := range map[string]func(*Node){
		"name":             func(n *Node) { n.Name = "n2" },
		"passphrase":       func(n *Node) { n.Passphrase = path("other") },
		"has a backup":     func(n *Node) { n.Backups = path("used") },
		"ops":              func(n *Node) { n.Ops = "no port" },
		"access_approvals": func(*Node) { must(t, os.WriteFile("node/setup.txt", nil, 0o600)) },
	} {
		refused := n
		refused.Terms.T = 2
		change(&refused)
		if err := refused.Run(t.Context(), typing()); err == nil || !strings.Contains(err.Error(), want) || read() != corrected {
			t.Errorf("got %v, want a refusal that names %q and changes nothing", err, want)
		}
		must(t, os.RemoveAll("node/setup.txt"))
	}
}
