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

// The older processors show that no kernel uses an instruction beyond its feature check. Every
// arm64 processor of the emulator has AES and PMULL, so GODEBUG hides them.
func TestIntegrationOtherProcessors(t *testing.T) {
	testtier.Costly(t)
	const aesrows = "../../internal/crypto/aesrows"
	emulators := map[string]string{"arm64": "qemu-aarch64", "amd64": "qemu-x86_64"}
	selects := func(backend string) []string {
		want := []string{"best backend: " + backend + "\n", "PASS: TestVectors ", "PASS: TestBackendsEqualReference "}
		if backend != "portable" {
			want = append(want, "PASS: TestKernelsEqualPortable ")
		}
		return want
	}
	programs := t.TempDir()
	for _, c := range []struct {
		name, dir, arch, cpu, godebug string
		want                          []string
	}{
		{"arm64", ".", "arm64", "cortex-a72", "", selects("PMULL")},
		{"arm64 without AES", ".", "arm64", "cortex-a72", "cpu.aes=off", selects("portable")},
		{"arm64 without PMULL", ".", "arm64", "cortex-a72", "cpu.pmull=off", selects("portable")},
		{"SandyBridge", ".", "amd64", "SandyBridge", "", selects("AES-NI")},
		{"Nehalem", ".", "amd64", "Nehalem", "", selects("portable")},
		{"aesrows on arm64", aesrows, "arm64", "cortex-a72", "", []string{"accelerated: true", "PASS: TestExpand ", "PASS: TestRows ", "PASS: TestAddColumn "}},
		{"aesrows on arm64 without AES", aesrows, "arm64", "cortex-a72", "cpu.aes=off", []string{"accelerated: false", "PASS: TestRows ", "PASS: TestAddColumn "}},
	} {
		t.Run(c.name, func(t *testing.T) {
			run := func(name string, args ...string) string {
				cmd := exec.CommandContext(t.Context(), name, args...)
				cmd.Dir, cmd.Env = c.dir, append(os.Environ(), "GOARCH="+c.arch, "CGO_ENABLED=0", "GODEBUG="+c.godebug)
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%v: %v\n%s", cmd, err, out)
				}
				return string(out)
			}
			program := filepath.Join(programs, c.arch+"-"+filepath.Base(c.dir)+".test")
			if _, err := os.Stat(program); err != nil {
				run("go", "vet") // it compares the assembly with its declarations
				run("go", "test", "-c", "-vet=off", "-o", program)
			}
			out := run(testtier.Program(t, emulators[c.arch]), "-cpu", c.cpu, program, "-test.short", "-test.v")
			for _, want := range c.want {
				if !strings.Contains(out, want) {
					t.Errorf("no %q in:\n%s", want, out)
				}
			}
		})
	}
}
