//go:build system && integration

package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tae/tae/internal/bench/stats"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkDevStart reports the CPU time that `tae-node dev --recommended --transit` takes with its nodes and its agent
// until it is ready, in a new directory, and that of `vault server -dev`. Run it with -benchtime 11x.
func BenchmarkDevStart(b *testing.B) {
	var ours, vault []float64
	for b.Loop() {
		s := startDevServer(b, b.TempDir())
		ours = append(ours, descendantsCPU(b, 6))
		e2e.OrFatal(b, s.stop(syscall.SIGTERM))

		_, stop := startDevVault(b)
		vault = append(vault, descendantsCPU(b, 1))
		stop()
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(stats.Median(ours), "tae-cpu-ms")
	b.ReportMetric(stats.Median(vault), "vault-cpu-ms")
	b.ReportMetric(medianRatio(ours, vault), "times-vault")
}

// descendantsCPU returns the CPU time of the processes below this one, of which there must be count. It reads
// their clocks, since the steps of 10 ms in /proc would favor the side with more processes.
func descendantsCPU(b *testing.B, count int) (milliseconds float64) {
	processes := descendants(b, os.Getpid())
	if len(processes) != count {
		b.Fatalf("got the processes %v, want %d", processes, count)
	}
	for _, pid := range processes {
		clock := int32(^pid<<3 | 2) // as clock_getcpuclockid(3) computes it
		var used unix.Timespec
		e2e.OrFatal(b, unix.ClockGettime(clock, &used))
		milliseconds += float64(used.Nano()) / 1e6
	}
	return milliseconds
}

func descendants(b *testing.B, parent int) (processes []int) {
	files, err := filepath.Glob("/proc/[0-9]*/status")
	e2e.OrFatal(b, err)
	for _, file := range files {
		status, _ := os.ReadFile(file) // another process may have ended
		if strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", parent)) {
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			e2e.OrFatal(b, err)
			processes = append(append(processes, pid), descendants(b, pid)...)
		}
	}
	return processes
}
