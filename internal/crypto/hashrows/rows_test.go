package hashrows

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"testing"
)

// The hashes are those of crypto/sha256, for every length of up to three blocks and every
// number of inputs, with memory that has held others.
func TestSums(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var rows Rows
	for size := range 3*block + 1 {
		for _, count := range []int{0, 1, 2, 3, 8, 5} {
			rows.Reset(count, size)
			var want [][Size]byte
			for i := range count {
				row := rows.Row(i)
				for k := range row {
					row[k] = byte(r.Uint32())
				}
				want = append(want, sha256.Sum256(row))
			}
			got := make([][Size]byte, count)
			rows.Sum(got)
			for i := range got {
				if got[i] != want[i] {
					t.Fatalf("input %d of %d, %d bytes: %x, want %x", i, count, size, got[i], want[i])
				}
			}
			if size%7 == 0 {
				rows.Wipe()
			}
		}
	}
}

func TestRowsDoNotRunTogether(t *testing.T) {
	var rows Rows
	rows.Reset(2, 10)
	if row := rows.Row(0); len(append(row, 1)) != 11 || cap(row) != 10 {
		t.Error("an append reaches the padding")
	}
}

func TestWipe(t *testing.T) {
	var rows Rows
	rows.Reset(3, 100)
	for i := range 3 {
		copy(rows.Row(i), "secret")
	}
	rows.Wipe()
	for _, b := range rows.buf {
		if b != 0 {
			t.Fatal("something is left")
		}
	}
}

// Memory that became too small is given back wiped: it held secrets.
func TestGrownIsWiped(t *testing.T) {
	var rows Rows
	rows.Reset(2, 40)
	before := rows.buf
	copy(rows.Row(0), "secret")
	rows.Reset(20, 40)
	rows.Wipe()
	if bytes.Contains(before, []byte("secret")) {
		t.Error("a secret stays in the memory that was too small")
	}
}

func BenchmarkSum(b *testing.B) {
	for _, size := range []int{45, 109, 150} {
		var rows Rows
		const count = 16
		out := make([][Size]byte, count)
		rows.Reset(count, size)
		b.Run(fmt.Sprintf("rows/%d", size), func(b *testing.B) {
			for b.Loop() {
				rows.Sum(out)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/count, "ns/hash")
		})
		b.Run(fmt.Sprintf("one/%d", size), func(b *testing.B) {
			for b.Loop() {
				for i := range out {
					out[i] = sha256.Sum256(rows.Row(i))
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/count, "ns/hash")
		})
	}
}
