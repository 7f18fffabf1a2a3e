package client_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"math/bits"
	"slices"
	"sort"
	"sync/atomic"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/uae/lattice"
)

// This game shows a limit. At 2 of 4, one faulty node measures the noise of a lattice object on storage that
// nobody touches. It shifts its summand of the key, and watches whether the reader asks again in detail,
// where it is honest. Every read succeeds, so the object stays unlocked, and the client reports nothing.
// Controls: a shift that was made for a shorter object always fails, and so measures nothing.
func TestGameNodeMeasuresNoise(t *testing.T) {
	const oneChunk = 24_576 - 65 // the longest plaintext, beside j, R and the padding
	alone := noiseProbe{edge: []int{2048}, step: []int{1}}
	// These also move the first two coefficients of chunk 1 by little: edge by (-4, 1), and step by (3, 13).
	// They depend only on the public factors, and come from LLL and Babai's algorithm in dimension 26.
	balanced := noiseProbe{
		edge: []int{2048, 7, -9, -8, 10, -6, -7, 15, -5, 9, 12, -8, 5, -5, 7, 2, 7, -5, 8, -2, 1, 2, 17, -9, -7},
		step: []int{1, -14, 6, 9, 10, -12, 8, -4, -1, 10, -3, 7, -12, -2, 6, -8, 7, -1, 5, -4, 7, 3, -4, 7, 7},
	}
	for _, c := range []struct {
		name     string
		length   int
		probe    noiseProbe
		measures bool
	}{
		{"one byte", 1, alone, true},
		{"one full chunk", oneChunk, alone, true},
		{"one group more", oneChunk + 12, balanced, true},
		{"control with one group more", oneChunk + 12, alone, false},
		{"control with two groups more", oneChunk + 24, balanced, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newRing(t, 4, 2)
			plaintext := bytes.Repeat([]byte("m"), c.length)
			object := encryptRing(t, d.client(), "lattice", plaintext, nil)
			var disputes atomic.Int32
			reader := d.open(client.WithHook(client.Hook{OnDispute: func(client.Dispute) { disputes.Add(1) }}))
			fails := func(edges, steps int) bool {
				inDetail := shiftKeys(t, d, keyShift(t, c.probe.shift(edges, steps)))
				if got, err := decryptRing(t, reader.Keyset("default"), object, nil); err != nil || !bytes.Equal(got, plaintext) {
					t.Fatalf("the read has failed: %v", err)
				}
				return inDetail.Load() > 0
			}

			// The noise e is in -21..21, and a shift s passes while |e - s| <= 2047. The search takes at most
			// six reads. Its result must predict the other edge.
			noise := sort.Search(43, func(i int) bool { return fails(1, i-21) }) - 21
			if measured := !fails(-1, noise+1) && fails(-1, noise); measured != c.measures {
				t.Errorf("the node has measured the noise: %t, want %t", measured, c.measures)
			}
			if err := reader.Close(); err != nil || disputes.Load() != 0 {
				t.Errorf("the client has noticed, with %d disputes and the error %v", disputes.Load(), err)
			}
		})
	}
}

// shiftKeys makes node 1 add an element to its summand of each body key, except in detail. Nodes 3 and 4
// decrypt only in detail, so that node 1 is in the quorum. It returns the count of requests in detail.
func shiftKeys(t *testing.T, d *direct, shift []byte) *atomic.Int32 {
	inDetail, allAsked := new(atomic.Int32), make(chan struct{})
	d.set(func() {
		d.lieOf = func(node int, req, answer []byte) []byte {
			switch {
			case protocol.RequestOp(req) != protocol.OpDecrypt:
			case req[4]&1 != 0:
				// All respond together, so that no request of this read arrives during the next.
				if inDetail.Add(1) == 4 {
					close(allAsked)
				}
				select {
				case <-allAsked:
				case <-t.Context().Done():
				}
			case node > 2:
				return (&protocol.Refusal{Code: protocol.CodeNotServing}).Append(nil)
			case node == 1:
				at, sum := len(answer)-len(shift), lattice.Shared().NewElement()
				sum.AddEncoded(answer[at:])
				sum.AddEncoded(shift)
				return sum.Append(bytes.Clone(answer[:at]))
			}
			return answer
		}
	})
	return inDetail
}

// A noiseProbe has two shifts of the first coefficients of chunk 0. edge moves coefficient 0 to the
// limit of what decrypts, and step moves it by 1. Both move the others by little.
type noiseProbe struct{ edge, step []int }

func (p noiseProbe) shift(edges, steps int) (coefficients []int) {
	for k := range p.edge {
		coefficients = append(coefficients, edges*p.edge[k]+steps*p.step[k])
	}
	return coefficients
}

// keyShift returns the encoded element s for which A(s, 0) has these coefficients, and then zeros.
// It inverts the formula of docs/spec/uae.md section 6.2.
func keyShift(t *testing.T, coefficients []int) (encoded []byte) {
	const n, q, psi = 4096, 1<<60 - 1<<14 + 1, 431606828070683274
	times := func(a, b uint64) uint64 {
		high, low := bits.Mul64(a, b)
		return bits.Rem64(high, low, q)
	}
	power := func(base, exponent uint64) uint64 {
		result := uint64(1)
		for ; exponent > 0; base, exponent = times(base, base), exponent>>1 {
			if exponent&1 == 1 {
				result = times(result, base)
			}
		}
		return result
	}

	key := labelhash.New("tae/v1/uae/lattice/h0").Uint16(60).Sum()
	block, err := aes.NewCipher(key[:])
	if err != nil {
		t.Fatal(err)
	}
	public := make([]byte, 8*n)
	cipher.NewCTR(block, make([]byte, aes.BlockSize)).XORKeyStream(public, public)

	value := func(j int) (v uint64) {
		root := power(psi, 2*uint64(bits.Reverse16(uint16(j))>>4)+1)
		for _, c := range slices.Backward(coefficients) {
			v = (times(v, root) + uint64(q+int64(c))) % q
		}
		u := binary.LittleEndian.Uint64(public[8*j:]) & (1<<60 - 1)
		return times(times(v, 1<<64/n), power(u, q-2))
	}
	for j := 0; j < n; j += 2 {
		first, second := value(j), value(j+1)
		group := binary.LittleEndian.AppendUint64(nil, first|second<<60)
		encoded = append(encoded, binary.LittleEndian.AppendUint64(group, second>>4)[:15]...)
	}
	return encoded
}
