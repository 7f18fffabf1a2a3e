//go:build system

package operations

import (
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	commands "github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkAccessFile measures 2 of 4 with backups and 1,000 clients: the longest time from the last
// approval until all nodes have a version, and an idle node's share of a core. Run it with -benchtime 1x.
func BenchmarkAccessFile(b *testing.B) {
	c := e2e.StartDev(b, devcluster.Options{Nodes: 4, Threshold: 2, Backups: true,
		RequireFullChecks: true, AccessApprovals: 2}, "default")

	var longest time.Duration
	for serial := 2; serial <= 6; serial++ {
		file := fmt.Sprintf("version: 1\nserial: %d\nclients:\n", serial)
		for i := range 1000 { // every key changes
			seed := binary.BigEndian.AppendUint64(make([]byte, 24), uint64(serial*1000+i))
			file += config.AccessEntry(fmt.Sprint("client", i), config.PublicKey(ed25519.NewKeyFromSeed(seed)[ed25519.SeedSize:]), "default")
		}
		for i, dir := range c.NodeDirs()[:2] {
			review, err := commands.ReviewAccess(b.Context(), dir, "access.yaml", []byte(file), commands.AccessOptions{})
			e2e.OrFatal(b, err)
			begun := time.Now()
			_, status, err := review.Approve(b.Context(), dir)
			e2e.OrFatal(b, err)
			if longest = max(longest, time.Since(begun)); i == 1 && len(status.Holders(review.Version)) != 4 {
				b.Fatal(status.Describe(review.Version))
			}
		}
	}

	const idle = 30 * time.Second
	time.Sleep(10 * time.Second) // for the backups
	var used []time.Duration
	for _, dir := range c.NodeDirs() {
		used = append(used, -e2e.CPUTime(b, dir))
	}
	time.Sleep(idle)
	for i, dir := range c.NodeDirs() {
		used[i] += e2e.CPUTime(b, dir)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(longest.Seconds(), "s-to-all-nodes")
	b.ReportMetric(100*slices.Max(used).Seconds()/idle.Seconds(), "%-of-core-idle")
}
