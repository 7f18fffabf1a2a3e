//go:build system

package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/protocol"
)

// BenchmarkSizing measures what single requests of one caller cost the nodes of the recommended
// set-up, for each node that logs them. Run it with -benchtime 1x.
func BenchmarkSizing(b *testing.B) {
	cluster := e2e.StartRequiring(b, true)
	created, err := admin.CreateKeyset(b.Context(), cluster.NodeDirs()[0], admin.NewKeyset{Name: "verified", Threshold: 2, Suite: protocol.SuiteTAE3, Modes: []string{"sealed"}})
	e2e.OrFatal(b, err)
	e2e.OrFatal(b, e2e.AwaitAll(b.Context(), cluster, created.ID))
	c, err := client.Open(b.Context(), client.WithConfigFile(cluster.ClientConfig()), client.WithEncryptionChecks(client.ChecksFull))
	e2e.OrFatal(b, err)
	defer c.Close()
	for suite, name := range map[string]string{"tae1": "default", "tae3": "verified"} {
		objects := make([][]byte, 5000)
		measure := func(op string, call func(i int) error) {
			before := usageOf(b, cluster.NodeDirs())
			for i := range objects {
				e2e.OrFatal(b, call(i))
			}
			after := usageOf(b, cluster.NodeDirs())
			entries := float64(after.entries - before.entries)
			b.ReportMetric(float64((after.cpu-before.cpu).Microseconds())/entries, suite+"-"+op+"-cpu-µs")
			b.ReportMetric(float64(after.bytes-before.bytes)/entries, suite+"-"+op+"-audit-B")
			b.ReportMetric(float64(after.peakKiB)/1024, "peak-MiB")
		}
		measure("encrypt", func(i int) (err error) {
			objects[i], err = c.Keyset(name).Encrypt(b.Context(), make([]byte, 32), nil)
			return err
		})
		measure("decrypt", func(i int) error {
			_, err := c.Keyset(name).Decrypt(b.Context(), objects[i], nil)
			return err
		})
	}
}

// nodeUsage is the sum over the nodes, except for the memory, which is the largest.
type nodeUsage struct {
	cpu            time.Duration
	bytes, entries int
	peakKiB        int64
}

func usageOf(b *testing.B, dirs []string) (u nodeUsage) {
	for _, dir := range dirs {
		u.cpu += e2e.CPUTime(b, dir)
		pid := e2e.NodePID(b, dir)
		u.peakKiB = max(u.peakKiB, e2e.PeakMemory(pid))
		files, err := audit.Files(filepath.Join(dir, "audit"))
		e2e.OrFatal(b, err)
		for _, name := range files {
			text, err := os.ReadFile(name)
			e2e.OrFatal(b, err)
			u.bytes += len(text)
			u.entries += strings.Count(string(text), "\n")
		}
	}
	return u
}

// BenchmarkAuditVerifyMemory compares the peak memory of `audit verify` on the logs of three nodes,
// with 600,000 entries in all and with ten times as many. It needs 3 GB of disk.
func BenchmarkAuditVerifyMemory(b *testing.B) {
	peak := func(requests int) float64 {
		args := []string{"audit", "verify"}
		for _, node := range []string{"n1", "n2", "n3"} {
			dir := b.TempDir()
			log, err := audit.Open(dir, node, 0)
			e2e.OrFatal(b, err)
			line := audit.Line{Kind: "request", Op: "encrypt", Client: "app", Keyset: "orders", Epoch: 1, Quorum: []int{1, 2, 3}, Items: 1, Result: "ok"}
			for i := range requests {
				line.Request = fmt.Sprintf("%032x", i)
				e2e.OrFatal(b, log.Append(line, false))
			}
			e2e.OrFatal(b, log.Close())
			args = append(args, dir)
		}
		return peakMiB(b, args)
	}
	short, long := peak(200_000), peak(2_000_000)
	b.ReportMetric(long, "MiB")
	b.ReportMetric(long/short, "x-tenth")
	if long > 3*short {
		b.Error("ten times as many entries take over three times the memory")
	}
}
