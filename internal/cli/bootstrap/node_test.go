package bootstrap

import (
	"os"
	"testing"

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
