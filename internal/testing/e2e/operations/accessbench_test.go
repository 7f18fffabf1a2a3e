package operations

import (
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/devcluster"
	commands "github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkAccessFile measures 2 of 4 with backups and 1,000 clients: the longest time from the last
// approval until all nodes have a version, and an idle node's share of a core. Run it with -benchtime 1x.
func BenchmarkAccessFile(b *testing.B) {
	c, err := devcluster.Start(b.Context(), devcluster.Options{Dir: b.TempDir(), Nodes: 4, Threshold: 2, Backups: true,
		RequireFullChecks: true, AccessApprovals: 2, Program: filepath.Join(e2e.Bin, "tae-node")})
	e2e.OrFatal(b, err)
	defer c.Stop()
	k, err := c.EnsureKeyset(b.Context(), "default")
	e2e.OrFatal(b, err)
	e2e.OrFatal(b, e2e.AwaitAll(b.Context(), c, k.ID))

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

// BenchmarkAccessFileAgainstPrevious compares nodes with those of an earlier commit, at 2 of 4 with full checks
// and an access file. x-previous is how many times as many requests they serve for the same CPU time. The
// clusters take turns. Run it with -benchtime 1x.
func BenchmarkAccessFileAgainstPrevious(b *testing.B) {
	old := os.Getenv(e2e.PreviousVar)
	if old == "" {
		b.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	start := func(programs string) (turn func() time.Duration) {
		c, err := devcluster.Start(b.Context(), devcluster.Options{Dir: b.TempDir(), Nodes: 4, Threshold: 2,
			RequireFullChecks: true, AccessApprovals: 2, Program: filepath.Join(programs, "tae-node")})
		e2e.OrFatal(b, err)
		b.Cleanup(c.Stop)
		k, err := c.EnsureKeyset(b.Context(), "default")
		e2e.OrFatal(b, err)
		e2e.OrFatal(b, e2e.AwaitAll(b.Context(), c, k.ID))
		app, err := client.Open(b.Context(), client.WithConfigFile(c.ClientConfig()))
		e2e.OrFatal(b, err)
		b.Cleanup(func() { app.Close() })
		used := func() (sum time.Duration) {
			for _, dir := range c.NodeDirs() {
				sum += e2e.CPUTime(b, dir)
			}
			return sum
		}
		return func() time.Duration {
			before := used()
			for range 300 {
				object, err := app.Keyset("default").Encrypt(b.Context(), make([]byte, 32), nil)
				e2e.OrFatal(b, err)
				_, err = app.Keyset("default").Decrypt(b.Context(), object, nil)
				e2e.OrFatal(b, err)
			}
			return used() - before
		}
	}
	previousTurn, presentTurn := start(old), start(e2e.Bin)
	var previous, present time.Duration
	for range 15 {
		previous += previousTurn()
		present += presentTurn()
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(previous.Seconds()/present.Seconds(), "x-previous")
}
