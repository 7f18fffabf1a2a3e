package bench

import (
	"math"
	"testing"
	"time"
)

func nearly(got, want float64) bool { return math.Abs(got-want) <= 0.0051*want }

func TestHistogram(t *testing.T) {
	var ramp []time.Duration
	for i := range 1000 {
		ramp = append(ramp, time.Duration(i)*time.Microsecond)
	}
	for _, test := range []struct {
		name      string
		durations []time.Duration
		p50, p99  float64 // in microseconds
	}{
		{"empty", nil, 0, 0},
		{"one call", []time.Duration{time.Second}, 1e6, 1e6},
		{"a coarse clock", []time.Duration{0}, 0.001, 0.001},
		{"the longest duration", []time.Duration{math.MaxInt64}, math.MaxInt64 / 1e3, math.MaxInt64 / 1e3},
		{"evenly spread", ramp, 500, 990},
	} {
		h := new(histogram)
		for _, d := range test.durations {
			h.add(d)
		}
		if p50, p99 := h.quantile(0.5), h.quantile(0.99); !nearly(p50, test.p50) || !nearly(p99, test.p99) {
			t.Errorf("%s: got %v and %v, want %v and %v", test.name, p50, p99, test.p50, test.p99)
		}
		if got, want := h.count(), int64(len(test.durations)); got != want {
			t.Errorf("%s: got a count of %d, want %d", test.name, got, want)
		}
	}
}
