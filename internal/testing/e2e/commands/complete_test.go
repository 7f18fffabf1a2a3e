//go:build system

package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// completionScript writes a program's completion script to a file and returns its path.
func completionScript(t *testing.T, program, shell string) string {
	t.Helper()
	script, err := exec.Command(filepath.Join(e2e.Bin, program), "completion", shell).Output()
	if err != nil || len(script) < 1000 {
		t.Fatalf("%s for %s: %d bytes, %v", program, shell, len(script), err)
	}
	file := filepath.Join(t.TempDir(), program+"."+shell)
	if err := os.WriteFile(file, script, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// Both programs generate a completion script for every shell.
func TestCompletion(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		completionScript(t, "tae-client", shell)
		completionScript(t, "tae-node", shell)
	}
}
