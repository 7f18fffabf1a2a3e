// Package transparent builds tests with the groups of netsim/testdata/transparent, in which an
// element is its own discrete logarithm. They obey the same equations as the real groups at far
// lower cost, and hide nothing.
package transparent

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// BuildFlags returns the flags with which the go command substitutes the transparent groups.
// It writes a modified copy of the module files in root to dir.
func BuildFlags(root, dir string) ([]string, error) {
	for _, name := range []string{"go.mod", "go.sum"} {
		content, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return nil, err
		}
	}
	modfile := filepath.Join(dir, "go.mod")
	edit := exec.Command("go", "mod", "edit",
		"-replace=github.com/gtank/ristretto255=./netsim/testdata/transparent/ristretto255",
		"-replace=github.com/consensys/gnark-crypto=./netsim/testdata/transparent/gnark-crypto",
		modfile)
	if out, err := edit.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go mod edit: %w: %s", err, out)
	}
	return []string{"-modfile", modfile, "-tags", "transparent"}, nil
}
