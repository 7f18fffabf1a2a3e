//go:build amd64 && !purego

package hashrows

import (
	"bytes"
	"crypto/sha256"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/tae/tae/internal/testing/registers"
)

// forceEight makes Sum use sumEight, even if the processor has SHA instructions.
func forceEight(t *testing.T) {
	if !hasAVX512 {
		t.Skip("the processor lacks AVX-512")
	}
	before := accelerated
	accelerated = false
	t.Cleanup(func() { accelerated = before })
}

func randomRows(random *rand.ChaCha8, count, size int) *Rows {
	rows := new(Rows)
	rows.Reset(count, size)
	for i := range count {
		_, _ = random.Read(rows.Row(i)) // never fails
	}
	return rows
}

func TestEightSums(t *testing.T) {
	forceEight(t)
	random := rand.NewChaCha8([32]byte{1})
	for size := range 6*block + 1 {
		for count := range 3*lanes + 2 {
			rows, got := randomRows(random, count, size), make([][Size]byte, count+1)
			rows.Sum(got[:count])
			for i := range count {
				if want := sha256.Sum256(rows.Row(i)); got[i] != want {
					t.Fatalf("input %d of %d, %d bytes: %x, want %x", i, count, size, got[i], want)
				}
			}
			if got[count] != [Size]byte{} {
				t.Fatalf("%d inputs of %d bytes: a spare lane was written after the hashes", count, size)
			}
		}
	}
}

// Only a kernel reads the padding, so a wrong one shows which inputs have reached it.
func TestEightIsUsed(t *testing.T) {
	forceEight(t)
	const size = 40
	for count, want := range map[int]int{1: 0, 2: 2, 8: 8, 9: 8, 10: 10, 48: 48} {
		rows, sums := randomRows(rand.NewChaCha8([32]byte{2}), count, size), make([][Size]byte, count)
		for i := range count {
			rows.buf[i*rows.stride+size] = 0
		}
		rows.Sum(sums)
		got := 0
		for i, sum := range sums {
			if sum != sha256.Sum256(rows.Row(i)) {
				got++
			}
		}
		if got != want {
			t.Errorf("the kernel hashed %d of %d inputs, want %d", got, count, want)
		}
	}
}

func TestEightWipesState(t *testing.T) {
	forceEight(t)
	var state [lanes][Size]byte
	randomRows(rand.NewChaCha8([32]byte{3}), 11, 100).sumByEights(make([][Size]byte, 11), &state)
	if state != [lanes][Size]byte{} {
		t.Errorf("the state is left: %x", state)
	}
}

func TestEightWipesRegisters(t *testing.T) {
	forceEight(t)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	rows := randomRows(rand.NewChaCha8([32]byte{4}), lanes, 100)
	var inputs [lanes]*byte
	for i := range inputs {
		inputs[i] = &rows.Row(i)[0]
	}
	var sums [lanes][Size]byte
	var left [32][64]byte
	for range 10 { // the scheduler may use registers between the two calls
		sumEight(&sums, &inputs, rows.stride)
		registers.Read(&left)
		if left == [32][64]byte{} {
			return
		}
	}
	for i, content := range left {
		if content != [64]byte{} {
			t.Errorf("Z%d is left: %x", i, content)
		}
	}
}

// The hashes pass through registers once more, when they are copied to the caller.
func TestEightLeavesNoHashInRegisters(t *testing.T) {
	forceEight(t)
	for _, count := range []int{2, lanes - 1, lanes, lanes + 3, 2 * lanes} {
		rows, sums := randomRows(rand.NewChaCha8([32]byte{5, byte(count)}), count, 100), make([][Size]byte, count)
		var left [32][64]byte
		rows.Sum(sums)
		registers.Read(&left)
		for i, content := range left {
			for _, sum := range sums {
				if bytes.Contains(content[:], sum[:Size/2]) || bytes.Contains(content[:], sum[Size/2:]) {
					t.Errorf("%d inputs: Z%d has part of a hash", count, i)
				}
			}
		}
	}
}
