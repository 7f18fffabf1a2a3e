package main

import (
	"math"
	"math/rand/v2"
	"testing"
)

// The statistic finds a difference of a hundredth among noise of a tenth, and none where
// there is none.
func TestWorst(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	draw := func(mean float64) (list []float64) {
		for range 20_000 {
			v := mean * (1 + 0.1*r.NormFloat64())
			if r.IntN(50) == 0 {
				v *= 1 + 20*r.Float64() // an interrupt
			}
			list = append(list, v)
		}
		return list
	}
	if v := worst(times{draw(101), draw(100)}); v < threshold {
		t.Errorf("a slower class: %v", v)
	}
	if v := worst(times{draw(100), draw(101)}); v > -threshold {
		t.Errorf("a quicker class: %v", v)
	}
	if v := worst(times{draw(100), draw(100)}); math.Abs(v) > threshold {
		t.Errorf("equal classes: %v", v)
	}
}
