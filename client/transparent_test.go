//go:build system

package client_test

import (
	"bytes"
	"os"
	"os/exec"
	"testing"

	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/transparent"
)

// This tries every fault, in a build with transparent groups, which takes about half the time.
func TestEveryFaultWithTransparentGroups(t *testing.T) {
	testtier.Costly(t)
	if testing.Short() {
		t.Skip("compiles the module again")
	}
	t.Parallel()
	const sweep = "TestOneFaultyNodeFailsNoCall"
	inputs.Declare(t)
	program, err := transparent.Build("..", "./client", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "-test.v", "-test.run=^"+sweep+"$")
	cmd.Env = append(os.Environ(), "TEST_TAE_FULL_SIZE=1", "GOGC=400")
	if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS: "+sweep+" ")) {
		t.Errorf("%v: %s", err, out)
	}
}
