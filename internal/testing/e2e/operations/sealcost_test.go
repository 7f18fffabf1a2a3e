package operations

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/testing/workspace"
)

// The other tests run a tae-node whose key derivation is cheap. One built from the tree alone, as a
// release's is, uses the second recommendation of RFC 9106.
func TestSealCostOfRelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := workspace.Build(dir, nil, "tae-node"); err != nil {
		t.Fatal(err)
	}
	nodeDir := filepath.Join(dir, "n1")
	if out, err := exec.Command(filepath.Join(dir, "tae-node"), "init", "--dir", nodeDir, "--new-passphrase-file", filepath.Join(dir, "passphrase")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	seal, err := os.ReadFile(filepath.Join(nodeDir, "seal.tae"))
	if err != nil {
		t.Fatal(err)
	}
	const costAt = 5 // after the magic and the version
	want := []byte{0, 0, 0, 3, 0, 1, 0, 0, 4}
	if !bytes.HasPrefix(seal[costAt:], want) {
		t.Errorf("seal.tae has the cost %x, want %x: 3 passes, 64 MiB and 4 lanes", seal[costAt:costAt+len(want)], want)
	}
}
