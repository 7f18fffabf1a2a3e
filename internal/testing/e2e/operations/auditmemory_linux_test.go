//go:build system

package operations

import (
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkAuditCopiesMemory compares the peak memory of `audit find` and `audit verify` on the logs of
// two nodes, with 200,000 entries in all and with ten times as many. The gzipped copies have one file for
// 1 MiB of a log, as shipments do. Overlapping means both kinds together.
func BenchmarkAuditCopiesMemory(b *testing.B) {
	peaks := func(requests int) map[string]float64 {
		plain, packed := writeLogCopies(b, requests)
		peaks := map[string]float64{}
		for _, command := range []string{"find", "verify"} {
			for kind, dirs := range map[string][]string{"plain": plain, "gzip": packed, "overlap": slices.Concat(plain, packed)} {
				peaks[command+"-"+kind] = peakMiB(b, append([]string{"audit", command}, dirs...))
			}
		}
		return peaks
	}
	short := peaks(100_000)
	for name, long := range peaks(1_000_000) {
		b.ReportMetric(long, name+"-MiB")
		b.ReportMetric(long/short[name], name+"-x-tenth")
		if long > 3*short[name] {
			b.Error("ten times as many entries take over three times the memory")
		}
	}
}

func writeLogCopies(b *testing.B, requests int) (plain, packed []string) {
	for _, node := range []string{"n1", "n2"} {
		dir, copies := b.TempDir(), b.TempDir()
		log, err := audit.Open(dir, node, 0)
		e2e.OrFatal(b, err)
		random := rand.New(rand.NewPCG(1, 2))
		line := audit.Line{Kind: "request", Op: "decrypt", Client: "app", Keyset: "orders", Epoch: 1, Quorum: []int{1, 2}, Items: 1, Result: "ok"}
		for range requests {
			line.Request = fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64())
			line.BinaryObjects = binary.BigEndian.AppendUint64(nil, random.Uint64())
			e2e.OrFatal(b, log.Append(line, false))
		}
		e2e.OrFatal(b, log.Close())
		files, err := audit.Files(dir)
		e2e.OrFatal(b, err)
		for _, name := range files {
			packInPieces(b, name, copies)
		}
		plain, packed = append(plain, dir), append(packed, copies)
	}
	return plain, packed
}

func packInPieces(b *testing.B, name, dir string) {
	text, err := os.ReadFile(name)
	e2e.OrFatal(b, err)
	for len(text) > 0 {
		end := min(len(text), 1<<20) - 1
		end += slices.Index(text[end:], '\n') + 1
		f, err := os.CreateTemp(dir, "audit-*.jsonl.gz")
		e2e.OrFatal(b, err)
		w, _ := gzip.NewWriterLevel(f, gzip.BestSpeed) // the level is valid
		_, err = w.Write(text[:end])
		e2e.OrFatal(b, err)
		for _, c := range []io.Closer{w, f} {
			e2e.OrFatal(b, c.Close())
		}
		text = text[end:]
	}
}

// peakMiB runs tae-node. The child's rusage would include the memory of this process.
func peakMiB(b *testing.B, args []string) float64 {
	cmd := exec.Command(filepath.Join(e2e.Bin, "tae-node"), args...)
	e2e.OrFatal(b, cmd.Start())
	done := make(chan error)
	go func() { done <- cmd.Wait() }()
	for peak := int64(0); ; peak = max(peak, e2e.PeakMemory(cmd.Process.Pid)) {
		select {
		case err := <-done:
			e2e.OrFatal(b, err)
			return float64(peak) / 1024
		case <-time.After(20 * time.Millisecond):
		}
	}
}
