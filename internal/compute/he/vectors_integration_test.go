//go:build integration

package he

import (
	"bytes"
	"os"
	"os/exec"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

func TestIntegrationVectorsOnARM64(t *testing.T) {
	testtier.Costly(t)
	cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-exec", testtier.Program(t, "qemu-aarch64"), "-v", "-run", "^TestVectors$", ".")
	cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS: TestVectors")) {
		t.Fatalf("%v\n%s", err, out)
	}
}
