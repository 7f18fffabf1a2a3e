//go:build system

package data

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/bench"
	"github.com/tae/tae/internal/testing/e2e"
)

func TestPayrollExample(t *testing.T) {
	var log strings.Builder
	cmd := exec.Command("../../../../examples/payroll/run.sh")
	cmd.Env, cmd.Stderr = append(os.Environ(), "PATH="+e2e.Bin+string(os.PathListSeparator)+os.Getenv("PATH")), &log
	out, err := cmd.Output()
	readme, _ := os.ReadFile("../../../../examples/payroll/README.md")
	if err != nil || !strings.Contains(strings.ReplaceAll(string(readme), "    ", ""), "\n\n"+string(out)+"\n") {
		t.Fatalf("not the output in the README: %v\n%s%s", err, &log, out)
	}
}

func TestEncryptionIsServedDuringLargestJob(t *testing.T) {
	out, err := exec.Command(filepath.Join(e2e.Bin, "tae-client"), "bench", "compute", "--only", "payroll|largest", "--reps", "1", "--json").CombinedOutput()
	var r bench.ComputeReport
	if err != nil || json.Unmarshal(out, &r) != nil || r.Payroll == nil || r.Largest.Encryptions < 10 || r.Largest.NodePeak > 512<<20 {
		t.Fatalf("%v\n%s", err, out)
	}
}
