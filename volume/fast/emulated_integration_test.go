//go:build integration && linux

package fast

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// The older x86 processors show that no kernel uses an instruction beyond its feature check.
func TestIntegrationOtherProcessors(t *testing.T) {
	for _, c := range []struct{ arch, emulator, cpu, backend string }{
		{"arm64", "qemu-aarch64", "cortex-a72", "PMULL"},
		{"amd64", "qemu-x86_64", "SandyBridge", "AES-NI"},
		{"amd64", "qemu-x86_64", "Nehalem", "portable"},
	} {
		t.Run(c.cpu, func(t *testing.T) {
			program := filepath.Join(t.TempDir(), "fast.test")
			build := exec.Command("go", "test", "-c", "-vet=off", "-o", program)
			build.Env = append(os.Environ(), "GOARCH="+c.arch, "CGO_ENABLED=0")
			if out, err := build.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			out, err := exec.Command(testtier.Program(t, c.emulator), "-cpu", c.cpu, program, "-test.short", "-test.v").CombinedOutput()
			if err != nil || !strings.Contains(string(out), "--- PASS: TestVectors") || !strings.Contains(string(out), "best backend: "+c.backend) {
				t.Fatalf("%v\n%s", err, out)
			}
		})
	}
}
