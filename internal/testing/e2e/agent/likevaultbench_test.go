//go:build system

package agent

import (
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/bench/stats"
)

// BenchmarkLikeVaultSuite times tests that each enable the engine, create a key, encrypt and disable the engine, on one
// `tae-node dev --recommended --transit --like-vault`. It compares the medians of the first and the last nine, since
// the nodes remember every deleted keyset. Run it with -benchtime 200x.
func BenchmarkLikeVaultSuite(b *testing.B) {
	s := startDevServer(b, b.TempDir(), likeVault)
	var milliseconds []float64
	for b.Loop() {
		begun := time.Now()
		s.Post(b, "sys/mounts/transit", transitType)
		s.Post(b, "transit/keys/cards", "")
		s.Post(b, "transit/encrypt/cards", anyPlaintext)
		s.expect("DELETE sys/mounts/transit", "", 204, "")
		milliseconds = append(milliseconds, float64(time.Since(begun).Microseconds())/1000)
	}

	sample := min(9, len(milliseconds))
	first := stats.Median(slices.Clone(milliseconds[:sample]))
	last := stats.Median(slices.Clone(milliseconds[len(milliseconds)-sample:]))
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(first, "first-ms")
	b.ReportMetric(last, "last-ms")
	b.ReportMetric(slices.Max(milliseconds), "slowest-ms")
	b.ReportMetric(last/first, "last/first")
}
