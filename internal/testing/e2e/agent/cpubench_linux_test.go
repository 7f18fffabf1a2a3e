//go:build system && integration

package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/bench/stats"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/testing/e2e"
)

// compared returns the directories of the programs to measure: ours, and those of TEST_TAE_E2E_OLD if that is set.
func compared() []string {
	if old := os.Getenv(e2e.PreviousVar); old != "" {
		return []string{e2e.Bin, old}
	}
	return []string{e2e.Bin}
}

// costs has the measurements of one quantity by the programs' directory, one for each round.
type costs map[string][]float64

// report gives our median, and how many times as much the earlier programs cost.
func (c costs) report(b *testing.B, name, unit string) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(stats.Median(c[e2e.Bin]), name+"-"+unit)
	if previous := c[os.Getenv(e2e.PreviousVar)]; previous != nil {
		b.ReportMetric(medianRatio(previous, c[e2e.Bin]), name+"-gain")
	}
}

// BenchmarkRereadTAE3 reads a table of 10,000 singly written rows twice, in batches of 128, and
// reports the CPU time of the agent and the nodes for each row. The third node is down, so that the
// same two nodes get both readings. Run it with -benchtime 5x.
func BenchmarkRereadTAE3(b *testing.B) {
	const rows, batch = 10_000, 128
	a := startTAE3Agent(b, e2e.Bin)
	a.encryptSingly(b, rows)
	a.cluster.StopNode(3)

	first, again := costs{}, costs{}
	versions := compared()
	for b.Loop() {
		for _, programs := range versions {
			processes := restartNodes(b, a.cluster, programs, 1, 2)
			agent, pid := startAgentFrom(b, programs, a.cluster.ClientConfig())
			processes = append(processes, pid)
			wrkLoad{"encrypt", 1, 1}.body(b, agent) // connects

			for _, reading := range []costs{first, again} {
				before := cpuTime(b, processes)
				for items := range slices.Chunk(a.items, batch) {
					agent.Post(b, "transit/decrypt/default", `{"batch_input":[`+strings.Join(items, ",")+`]}`)
				}
				used := cpuTime(b, processes) - before
				reading[programs] = append(reading[programs], float64(used.Microseconds())/rows)
			}
		}
		slices.Reverse(versions)
	}
	first.report(b, "first", "µs")
	again.report(b, "again", "µs")
}

// restartNodes returns the IDs of the new processes.
func restartNodes(b *testing.B, c *devcluster.Cluster, programs string, nodes ...int) (processes []int) {
	for _, node := range nodes {
		c.StopNode(node)
		c.SetProgram(node, filepath.Join(programs, "tae-node"))
		e2e.OrFatal(b, c.StartNode(node))
		e2e.OrFatal(b, c.AwaitNode(b.Context(), node))
		processes = append(processes, e2e.NodePID(b, c.NodeDirs()[node-1]))
	}
	return processes
}

// BenchmarkAgentSleeps reports how often the threads of the agent and the nodes go to sleep for
// each encryption of one caller, and their CPU time, at 2 of 4 with full checks. Run it with -benchtime 7x.
func BenchmarkAgentSleeps(b *testing.B) {
	const requests = 3000
	versions := compared()
	measure := map[string]func() (sleeps, cpu float64){}
	for _, programs := range versions {
		config := startConfigured(b, programs, 4, fullChecks)
		agent, pid := startAgentFrom(b, programs, config)
		processes := []int{pid}
		for node := 1; node <= 4; node++ {
			processes = append(processes, e2e.NodePID(b, filepath.Join(filepath.Dir(config), fmt.Sprint("n", node))))
		}
		encrypt := wrkLoad{"encrypt", 1, 1}
		encrypt.body(b, agent) // connects

		measure[programs] = func() (sleeps, cpu float64) {
			sleepsBefore := sleepCount(b, processes)
			cpuBefore := cpuTime(b, processes)
			for range requests {
				encrypt.body(b, agent)
			}
			used := cpuTime(b, processes) - cpuBefore
			return float64(sleepCount(b, processes)-sleepsBefore) / requests, float64(used.Microseconds()) / requests
		}
	}

	sleeps, cpu := costs{}, costs{}
	for b.Loop() {
		for _, programs := range versions {
			slept, used := measure[programs]()
			sleeps[programs] = append(sleeps[programs], slept)
			cpu[programs] = append(cpu[programs], used)
		}
		slices.Reverse(versions)
	}
	sleeps.report(b, "sleeps", "count")
	cpu.report(b, "cpu", "µs")
}

func cpuTime(b *testing.B, processes []int) (sum time.Duration) {
	for _, pid := range processes {
		sum += e2e.ProcessCPUTime(b, pid)
	}
	return sum
}

// sleepCount adds up the voluntary context switches of all threads.
func sleepCount(b *testing.B, processes []int) (sum int) {
	for _, pid := range processes {
		files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		e2e.OrFatal(b, err)
		for _, file := range files {
			status, err := os.ReadFile(file)
			e2e.OrFatal(b, err)
			_, rest, _ := strings.Cut(string(status), "\nvoluntary_ctxt_switches:")
			var count int
			_, err = fmt.Sscan(rest, &count)
			e2e.OrFatal(b, err)
			sum += count
		}
	}
	return sum
}
