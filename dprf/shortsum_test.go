package dprf

import (
	"fmt"
	"math/big"
	"testing"

	"github.com/gtank/ristretto255"
)

func distinctPoints(count int) []*ristretto255.Element {
	ids := make([][IDSize]byte, count)
	for i := range ids {
		ids[i][0] = byte(i)
	}
	return NewInputs(ids).elements()
}

func TestShortSumEqualsLibrary(t *testing.T) {
	power := func(n uint) *big.Int { return new(big.Int).Lsh(big.NewInt(1), n) }
	edges := []*big.Int{new(big.Int).Sub(power(128), power(0)), power(0), new(big.Int), power(64), power(127)}
	for _, count := range []int{1, 2, 3, 4, 33, 128, 256} {
		points := distinctPoints(count)
		for _, edgeCount := range []int{0, count / 2, count} {
			w := weights(&[32]byte{byte(count)}, count)
			for i := range edgeCount {
				w[i] = scalarOf(edges[i%len(edges)])
			}
			got, ok := shortSum(w, points)
			if !ok || got.Equal(ristretto255.NewElement().VarTimeMultiScalarMult(w, points)) != 1 {
				t.Errorf("%d points, %d edge cases: wrong sum", count, edgeCount)
			}
		}
	}
	if _, ok := shortSum([]*ristretto255.Scalar{scalarOf(power(128))}, distinctPoints(1)); ok {
		t.Error("a scalar of 129 bits was accepted")
	}
}

func BenchmarkShortSum(b *testing.B) {
	for _, count := range []int{shortSumFrom, 128} {
		points := distinctPoints(count)
		b.Run(fmt.Sprint(count, "/own"), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				shortSum(weights(&[32]byte{byte(i)}, count), points)
			}
		})
		b.Run(fmt.Sprint(count, "/library"), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				ristretto255.NewElement().VarTimeMultiScalarMult(weights(&[32]byte{byte(i)}, count), points)
			}
		})
	}
}
