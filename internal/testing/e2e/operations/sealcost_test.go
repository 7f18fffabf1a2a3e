//go:build system

package operations

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/workspace"
)

// The other tests run a tae-node whose key derivation is cheap. One built from the tree alone, as a
// release's is, uses the second recommendation of RFC 9106, except for the passphrases that dev draws.
func TestSealCostOfRelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	e2e.OrFatal(t, workspace.Build(dir, nil, "tae-node"))
	command := func(args string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "tae-node"), strings.Fields(args)...)
		cmd.Dir = dir
		return cmd
	}
	full := []byte{0, 0, 0, 3, 0, 1, 0, 0, 4}     // 3 passes, 64 MiB and 4 lanes
	minimal := []byte{0, 0, 0, 1, 0, 0, 0, 64, 1} // 1 pass, 64 KiB and 1 lane

	dev := command("dev --nodes 2 --dir c")
	dev.Stderr = t.Output()
	printed, err := dev.StdoutPipe()
	e2e.OrFatal(t, err)
	e2e.OrFatal(t, dev.Start())
	for lines := bufio.NewScanner(printed); lines.Scan(); {
		if lines.Text() == "ready" {
			e2e.OrFatal(t, dev.Process.Signal(os.Interrupt))
		}
	}
	e2e.OrFatal(t, dev.Wait())
	checkSealCost(t, filepath.Join(dir, "c/n1"), minimal)

	cluster, err := config.LoadCluster(filepath.Join(dir, "c/cluster.yaml"))
	e2e.OrFatal(t, err)
	for nodeDir, args := range map[string]string{
		"new":  "init --new-passphrase-file new.pass",
		"c/n1": "passphrase change",
		"restored": "backup restore c/backups/n2 --identity c/backup.key --new-passphrase-file restored.pass --backup-dir restored.backups --yes " +
			"--node-key " + cluster.Members[1].Key.String(),
	} {
		if out, err := command(args + " --dir " + nodeDir).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
		checkSealCost(t, filepath.Join(dir, nodeDir), full)
	}
}

func checkSealCost(t *testing.T, nodeDir string, want []byte) {
	t.Helper()
	seal, err := os.ReadFile(filepath.Join(nodeDir, "seal.tae"))
	e2e.OrFatal(t, err)
	const costAt = 5 // after the magic and the version
	if !bytes.HasPrefix(seal[costAt:], want) {
		t.Errorf("%s: seal.tae has the cost %x, want %x", nodeDir, seal[costAt:costAt+len(want)], want)
	}
}
