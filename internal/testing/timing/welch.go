package main

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// threshold is dudect's: above it two means differ with all but certainty.
const threshold = 4.5

// times are the durations of both classes, in nanoseconds.
type times [2][]float64

// measure runs both classes in random order, each measurement over so many repetitions.
func measure(run func(class int), samples, repeat int) (out times) {
	for range samples {
		class := rand.IntN(2)
		begun := time.Now()
		for range repeat {
			run(class)
		}
		out[class] = append(out[class], float64(time.Since(begun)))
	}
	return out
}

func (x times) mean() float64 { return (mean(x[0]) + mean(x[1])) / 2 }

// worst is the t value that is farthest from 0 over several cuts: the slowest measurements
// are those that something else disturbed, and leaving out more of them shows smaller
// differences.
func worst(x times) (t float64) {
	all := slices.Concat(x[0], x[1])
	slices.Sort(all)
	for _, share := range []float64{1, 0.99, 0.9, 0.75, 0.5} {
		limit := all[int(share*float64(len(all)-1))]
		if v := welch(below(x[0], limit), below(x[1], limit)); math.Abs(v) > math.Abs(t) {
			t = v
		}
	}
	return t
}

func below(list []float64, limit float64) []float64 {
	return slices.DeleteFunc(slices.Clone(list), func(v float64) bool { return v > limit })
}

// welch is the statistic of Welch's t-test: positive when the first class takes longer.
func welch(a, b []float64) float64 {
	if len(a) < 2 || len(b) < 2 {
		return 0
	}
	spread := variance(a)/float64(len(a)) + variance(b)/float64(len(b))
	if spread == 0 {
		return 0
	}
	return (mean(a) - mean(b)) / math.Sqrt(spread)
}

func mean(list []float64) (sum float64) {
	for _, v := range list {
		sum += v
	}
	return sum / float64(len(list))
}

func variance(list []float64) (sum float64) {
	m := mean(list)
	for _, v := range list {
		sum += (v - m) * (v - m)
	}
	return sum / float64(len(list)-1)
}
