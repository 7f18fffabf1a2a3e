// Package workspace gives tests the programs of this module, and directories in which to run them.
package workspace

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/testing/inputs"
)

// CheapSeals is a flag for Build that lowers the cost of Argon2id for new seals.
const CheapSeals = "-overlay=../testdata/cheapseal/overlay.json"

// Build compiles programs of cmd into dir, which must exist and be absolute. Unlike go build, go run keeps a linked
// program in the build cache, so the packages share one link; -exec copies it instead of running it.
//
// It builds in the environment of the test. With another CGO_ENABLED, most packages would be compiled a second time.
func Build(dir string, flags []string, programs ...string) error {
	root, err := inputs.ModuleRoot()
	if err != nil {
		return err
	}
	for _, program := range programs {
		args := append([]string{"run", "-ldflags=-s", "-exec=cp"}, flags...)
		cmd := exec.Command("go", append(args, "../../../../cmd/"+program, dir)...)
		cmd.Dir = filepath.Join(root, "internal/testing/e2e/commands") // where the overlay's paths begin
		if err := BuildInTurn("programs", cmd); err != nil {
			return fmt.Errorf("build %s: %w", program, err)
		}
	}
	return nil
}

// ShortDir is t.TempDir with a path that is short enough for Unix sockets.
func ShortDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "tae")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}
