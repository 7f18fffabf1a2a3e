package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/must"
)

// OrFatal ends the test if err is not nil.
var OrFatal = must.Succeed

// CPUTime returns the processor time that a node has used, in steps of 10 ms. It needs Linux.
func CPUTime(t testing.TB, nodeDir string) time.Duration {
	return ProcessCPUTime(t, NodePID(t, nodeDir))
}

// NodePID returns the process ID of a running node of a development cluster.
func NodePID(t testing.TB, nodeDir string) int {
	text, err := os.ReadFile(filepath.Join(nodeDir, "pid"))
	OrFatal(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	OrFatal(t, err)
	return pid
}

// ProcessCPUTime is CPUTime for any process.
func ProcessCPUTime(t testing.TB, pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	OrFatal(t, err)
	var user, system time.Duration // in ticks of 10 ms
	_, err = fmt.Sscan(strings.Join(strings.Fields(string(stat))[13:], " "), &user, &system)
	OrFatal(t, err)
	return (user + system) * 10 * time.Millisecond
}

// PeakMemory reads a process's largest resident memory so far, in KiB. What wait
// reports instead would include this process's memory at the time of the fork.
func PeakMemory(pid int) (kib int64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // 0 without it
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	fmt.Sscan(rest, &kib)
	return kib
}
