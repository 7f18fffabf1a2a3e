//go:build system

package commands

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// Two of four nodes show the keyset, but are too few for the checks that they require.
func TestOutageLeavesInputToNextCommand(t *testing.T) {
	t.Parallel()
	c, dir := e2e.StartRequiring(t, true), t.TempDir()
	name := filepath.Join(dir, "plain")
	e2e.OrFatal(t, os.WriteFile(name, []byte("order"), 0o600))
	encrypt := func(checks string, stdin *os.File, args ...string) ([]byte, error) {
		cmd := exec.Command(filepath.Join(e2e.Bin, "tae-client"), append([]string{"encrypt", "--config", c.ClientConfig()}, args...)...)
		cmd.Dir, cmd.Stdin, cmd.Env = dir, stdin, append(os.Environ(), "TAE_CLIENT_ENCRYPTION_CHECKS="+checks)
		return cmd.CombinedOutput()
	}
	pipe := func() *os.File {
		r, w, err := os.Pipe()
		e2e.OrFatal(t, err)
		w.WriteString("order")
		w.Close()
		return r
	}
	file := func() *os.File {
		f, err := os.Open(name)
		e2e.OrFatal(t, err)
		return f
	}
	c.KillNode(4)
	for _, checks := range []string{"none", "full"} {
		in := pipe()
		defer in.Close()
		if out, err := encrypt(checks, in, "-o", checks+".tae"); err != nil {
			t.Errorf("checks %s, with three nodes: %v: %s", checks, err, out)
		}
	}
	c.KillNode(3)
	for _, run := range []struct {
		checks, args string
		stdin        *os.File
	}{{"auto", "-o out", pipe()}, {"full", "-o out", pipe()}, {"none", "-o out", pipe()}, {"full", "-o out", file()}, {"full", "--armor", file()}} {
		defer run.stdin.Close()
		out, _ := encrypt(run.checks, run.stdin, strings.Fields(run.args)...)
		left, _ := io.ReadAll(run.stdin)
		if string(left) != "order" || !bytes.Contains(out, []byte("quorum")) || bytes.Contains(out, []byte("from its start")) {
			t.Errorf("checks %s, %s < %s leaves %q: %s", run.checks, run.args, run.stdin.Name(), left, out)
		}
		if hinted := bytes.Contains(out, []byte("require full checks")); hinted != (run.checks == "none") {
			t.Errorf("checks %s: got %s, want the hint only if the client has not asked for full checks", run.checks, out)
		}
	}
}
