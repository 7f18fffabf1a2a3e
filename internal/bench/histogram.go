package bench

import (
	"math"
	"sync/atomic"
	"time"
)

// stepsPerE makes each bucket 1% wider than the previous one.
const stepsPerE = 100

// A histogram counts durations to within 0.5%. Its size is fixed, since a list of all calls would
// fill the memory in a long measurement, and change how often the client collects garbage. Safe for
// concurrent use.
type histogram struct {
	buckets [44 * stepsPerE]atomic.Int64 // a Duration is below e^44 ns
}

func (h *histogram) add(d time.Duration) {
	logarithm := math.Log(float64(max(d, time.Nanosecond)))
	h.buckets[int(math.Round(logarithm*stepsPerE))].Add(1)
}

func (h *histogram) count() int64 {
	var sum int64
	for i := range h.buckets {
		sum += h.buckets[i].Load()
	}
	return sum
}

// quantile returns microseconds, and 0 if the histogram is empty. q must be below 1.
func (h *histogram) quantile(q float64) float64 {
	rank := int64(q * float64(h.count()))
	var seen int64
	for i := range h.buckets {
		seen += h.buckets[i].Load()
		if seen > rank {
			return math.Exp(float64(i)/stepsPerE) / 1e3
		}
	}
	return 0
}
