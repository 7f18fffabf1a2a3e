// Package transparent builds tests with the groups of netsim/testdata/transparent, in which an
// element is its own discrete logarithm. They obey the same equations as the real groups at far
// lower cost, and hide nothing.
package transparent

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/tae/tae/internal/testing/workspace"
)

// Build compiles the tests of the package in folder pkg, which is absolute or begins at root, into a
// program in dir.
func Build(root, pkg, dir string, flags ...string) (program string, err error) {
	modfile, err := substitutingModuleFile(root, dir)
	if err != nil {
		return "", err
	}
	program = filepath.Join(dir, "transparent.test")
	args := []string{"test", "-c", "-vet=off", "-ldflags=-s", "-o", program, "-modfile", modfile, "-tags", "system,transparent"}
	build := exec.Command("go", slices.Concat(args, flags, []string{pkg})...)
	build.Dir = root
	if err := workspace.BuildInTurn("transparent", build); err != nil {
		return "", fmt.Errorf("build %s with transparent groups: %w", pkg, err)
	}
	return program, nil
}

// substitutingModuleFile writes a modified copy of the module files in root to dir.
func substitutingModuleFile(root, dir string) (string, error) {
	for _, name := range []string{"go.mod", "go.sum"} {
		content, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return "", err
		}
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return "", err
		}
	}
	modfile := filepath.Join(dir, "go.mod")
	edit := exec.Command("go", "mod", "edit",
		"-replace=github.com/gtank/ristretto255=./netsim/testdata/transparent/ristretto255",
		"-replace=github.com/consensys/gnark-crypto=./netsim/testdata/transparent/gnark-crypto",
		modfile)
	if out, err := edit.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go mod edit: %w: %s", err, out)
	}
	return modfile, nil
}
