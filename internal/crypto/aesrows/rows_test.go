package aesrows

import (
	"bytes"
	"crypto/aes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"testing"
)

func fill(r *rand.Rand, b []byte) {
	for i := range b {
		b[i] = byte(r.Uint32())
	}
}

// The expanded key of FIPS 197, A.3: its first and last round keys.
func TestExpand(t *testing.T) {
	if !accelerated {
		t.Skip("no AES instructions: crypto/aes expands")
	}
	raw, _ := hex.DecodeString("603deb1015ca71be2b73aef0857d77811f352c073b6108d72d9810a30914dff4")
	k, err := NewKey(raw)
	if err != nil {
		t.Fatal(err)
	}
	if got := hex.EncodeToString(k.schedule[32:64]); got != "9ba354118e6925afa51a8b5f2067fcdea8b09c1a93d194cdbe49846eb75d5b9a" {
		t.Errorf("round keys 2 and 3 are %s", got)
	}
	if got := hex.EncodeToString(k.schedule[224:]); got != "fe4890d1e6188d0b046df344706c631e" {
		t.Errorf("the last round key is %s", got)
	}
}

// The MACs are those of crypto/aes, one block after the other, for every number of rows,
// with keys of their own, shared keys, and places that several rows share.
func TestRows(t *testing.T) {
	t.Log("accelerated:", accelerated)
	r := rand.New(rand.NewPCG(1, 2))
	var keys [5]*Key
	var raw [5][KeySize]byte
	for i := range keys {
		fill(r, raw[i][:])
		var err error
		if keys[i], err = NewKey(raw[i][:]); err != nil {
			t.Fatal(err)
		}
	}
	var rows Rows
	for count := range 3*lanes + 1 {
		for range 50 {
			got := make([][BlockSize]byte, count)
			for i := range got {
				fill(r, got[i][:])
			}
			want := append([][BlockSize]byte(nil), got...)
			for range count {
				var first [BlockSize]byte
				var in [InputSize]byte
				fill(r, first[:])
				fill(r, in[:])
				k, at := r.IntN(len(keys)), r.IntN(count)
				rows.Add(&got[at], keys[k], &first, &in)
				reference(t, &want[at], &raw[k], first, in)
				clear(first[:]) // they are the caller's again
				clear(in[:])
			}
			rows.Flush()
			for i := range got {
				if got[i] != want[i] {
					t.Fatalf("place %d of %d: %x, want %x", i, count, got[i], want[i])
				}
			}
		}
	}
}

func reference(t *testing.T, dst *[BlockSize]byte, key *[KeySize]byte, state [BlockSize]byte, in [InputSize]byte) {
	block, err := aes.NewCipher(key[:])
	if err != nil {
		t.Fatal(err)
	}
	for half := range 2 {
		for i := range state {
			state[i] ^= in[half*BlockSize+i]
		}
		block.Encrypt(state[:], state[:])
	}
	for i := range state {
		dst[i] ^= state[i]
	}
}

// A flush with nothing to do writes nowhere, and one that is not full only where it was
// asked to.
func TestFlushWritesNothingElse(t *testing.T) {
	k, err := NewKey(make([]byte, KeySize))
	if err != nil {
		t.Fatal(err)
	}
	var rows Rows
	var first [BlockSize]byte
	var in [InputSize]byte
	old := make([][BlockSize]byte, lanes)
	for i := range old {
		rows.Add(&old[i], k, &first, &in)
	}
	before := append([][BlockSize]byte(nil), old...)
	rows.Flush()
	var one [BlockSize]byte
	rows.Add(&one, k, &first, &in)
	rows.Flush()
	for i := range old {
		if old[i] != before[i] {
			t.Errorf("place %d of an earlier run was written to", i)
		}
	}
	if one != before[0] {
		t.Errorf("%x, want %x", one, before[0])
	}
}

func TestKeyOfAnotherLength(t *testing.T) {
	for _, n := range []int{0, 16, 24, 33} {
		if _, err := NewKey(make([]byte, n)); err == nil {
			t.Errorf("a key of %d bytes is taken", n)
		}
	}
}

func TestNothingIsAllocated(t *testing.T) {
	k, err := NewKey(make([]byte, KeySize))
	if err != nil {
		t.Fatal(err)
	}
	rows, out := new(Rows), new([BlockSize]byte)
	first, in := new([BlockSize]byte), new([InputSize]byte)
	if n := testing.AllocsPerRun(100, func() {
		rows.Add(out, k, first, in)
		rows.Flush()
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkMAC(b *testing.B) {
	k, err := NewKey(make([]byte, KeySize))
	if err != nil {
		b.Fatal(err)
	}
	var rows Rows
	out, first, in := new([BlockSize]byte), new([BlockSize]byte), new([InputSize]byte)
	for _, together := range []int{1, 2, 4, 8} {
		b.Run(fmt.Sprintf("rows/%d", together), func(b *testing.B) {
			for b.Loop() {
				for range together {
					rows.Add(out, k, first, in)
				}
				rows.Flush()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*together), "ns/mac")
		})
	}
	w := row{key: k, dst: out}
	b.Run("one", func(b *testing.B) {
		for b.Loop() {
			w.run()
		}
		b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N), "ns/mac")
	})
}

// A column has the MACs of crypto/aes, and the bytes between them are left alone.
func TestAddColumn(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	var raw [KeySize]byte
	var first [BlockSize]byte
	fill(r, raw[:])
	fill(r, first[:])
	key, err := NewKey(raw[:])
	if err != nil {
		t.Fatal(err)
	}
	var rows Rows
	for count := range 4*lanes + 2 {
		for _, stride := range []int{0, BlockSize, 49} {
			in, got := make([][InputSize]byte, count), make([]byte, count*stride+BlockSize)
			fill(r, got)
			want := bytes.Clone(got)
			for i := range in {
				fill(r, in[i][:])
				reference(t, (*[BlockSize]byte)(want[i*stride:]), &raw, first, in[i])
			}
			rows.AddColumn(got, stride, key, &first, in)
			if rows.Flush(); !bytes.Equal(got, want) {
				t.Fatalf("%d inputs, stride %d: got %x, want %x", count, stride, got, want)
			}
		}
	}
	defer func() {
		if recover() == nil {
			t.Error("a destination that lacks one byte was accepted")
		}
	}()
	rows.AddColumn(make([]byte, lanes*BlockSize)[:lanes*BlockSize-1], BlockSize, key, &first, make([][InputSize]byte, lanes))
}
