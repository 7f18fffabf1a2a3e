//go:build integration

// Package specpages runs the normative code of the specification's core pages against the vectors.
package specpages

import (
	"os/exec"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// The pages reproduce or refuse every vector, and fail one when any of their checks is deleted.
// Calls and parts of conditions count as checks. The step lint of .ci/run checks the runner with pyflakes.
func TestIntegrationSpecPages(t *testing.T) {
	testtier.Program(t, "b3sum")
	// Debian's Python sees Debian's packages. With -E, no variable can switch its assertions off.
	out, err := exec.CommandContext(t.Context(), testtier.Program(t, "/usr/bin/python3"), "-B", "-E", "run.py").CombinedOutput()
	t.Logf("\n%s", out)
	if err != nil {
		t.Fatal(err)
	}
}
