//go:build integration

package ope

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

func TestIntegrationVectorsOnARM64(t *testing.T) {
	testtier.Costly(t)
	run := func(program string, args ...string) []byte {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
		return out
	}
	binary := filepath.Join(t.TempDir(), "ope.test")
	run("go", "test", "-c", "-vet=off", "-o", binary)
	if out := run(testtier.Program(t, "qemu-aarch64"), binary, "-test.v", "-test.run=^TestVectors$"); !bytes.Contains(out, []byte("--- PASS: TestVectors")) {
		t.Errorf("the vectors did not run:\n%s", out)
	}
	assembly := run("go", "build", "-gcflags=-S")
	if fused := regexp.MustCompile(`.*\bFN?M(ADD|SUB)D\b`).FindAll(assembly, -1); fused != nil || !bytes.Contains(assembly, []byte("FMULD")) {
		t.Errorf("want only unfused multiplications, got %s", fused)
	}
}
