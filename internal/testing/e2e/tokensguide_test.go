package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// The steps of the guide run as written, and print what it says. In place of ssh, a shell function
// runs its command without the owner's configuration.
func TestTokenGuide(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	guide, err := os.ReadFile("../../../docs/uae.md")
	orFatal(t, err)
	steps := regexp.MustCompile("(?s)```sh\n(.*?)```\\s*```text\n(.*?)```").FindAllStringSubmatch(string(guide), -1)
	if len(steps) != 2 {
		t.Fatalf("got %d steps with output, want 2", len(steps))
	}
	orders := node.NewKeyset{Name: "orders", Suite: protocol.SuiteTAE1, Threshold: 2, Modes: []string{"layered", "sealed"}, Layers: 4}
	p, data, work := newParties(t, orders), t.TempDir(), t.TempDir()
	for _, name := range []string{"april.tae", "may.tae", "june.tae"} {
		encryptTo(t, p.client.Keyset("orders"), filepath.Join(data, name), strings.NewReader(name))
	}
	newEpoch(t, p.cluster, "orders")
	const prelude = "set -e\nssh() { shift; env -u TAE_CONFIG \"$@\"; }\n"
	for _, step := range steps {
		shell := exec.CommandContext(t.Context(), "sh", "-c", prelude+strings.ReplaceAll(step[1], "/data", data))
		shell.Dir = work
		shell.Env = append(os.Environ(), "TAE_CONFIG="+p.cluster.ClientConfig(), "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"))
		out, err := shell.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		for line := range strings.Lines(strings.TrimSpace(step[2])) {
			if !strings.Contains(string(out), strings.TrimSpace(line)) {
				t.Errorf("%q is not printed:\n%s", line, out)
			}
		}
	}
}
