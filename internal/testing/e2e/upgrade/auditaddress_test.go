//go:build system

package upgrade

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// An auditor's earlier release verifies and searches a log that has the clients' addresses, and
// notices a changed address. TestFrozenAddresses shows that today's nodes write this file.
func TestPreviousClientAddresses(t *testing.T) {
	old := os.Getenv(e2e.PreviousVar)
	frozen, err := os.ReadFile("../../../node/audit/testdata/addresses.jsonl")
	e2e.OrFatal(t, err)
	for _, test := range []struct {
		command, log, want string
		code               int
	}{
		{"verify", string(frozen), " 1 to 4 ", 0},
		{"find", string(frozen), "9c3f1b33d07a52e4", 0},
		{"verify", strings.Replace(string(frozen), "192.0.2.7", "192.0.2.8", 1), "line 3", 12},
	} {
		name := filepath.Join(t.TempDir(), "audit-00000001.jsonl")
		e2e.OrFatal(t, os.WriteFile(name, []byte(test.log), 0o600))
		cmd := exec.Command(filepath.Join(old, "tae-node"), "audit", test.command, name)
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != test.code || !strings.Contains(string(out), test.want) {
			t.Errorf("%s: got %v, want exit code %d and %q\n%s", test.command, err, test.code, test.want, out)
		}
	}
}
