package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
)

// multiples are the loads that an OpenLoop offers, in units of the capacity.
var multiples = []float64{0.5, 1, 2, 5}

const (
	// settlingDeadlines is how many deadlines a load runs before it is measured. At twice the capacity,
	// the queues fill in one, their calls are lost in the second, and they drain in two more.
	settlingDeadlines = 4
	// leastOffered is the part of the planned calls below which a load counts as not offered.
	leastOffered = 0.95
	// The callers that measure the capacity are multiplied by callersGrowth while the rate grows by leastGain.
	callersGrowth = 4
	leastGain     = 1.05
)

// An OpenLoop measures a service with callers that arrive at random, whether or not earlier ones have returned.
type OpenLoop struct {
	Call func(context.Context) error // must be safe for concurrent use
	// Expected reports whether an overload may cause an error. Any other ends the measurement.
	Expected func(error) bool

	Callers  int           // that measure the capacity at first, each in a closed loop
	MaxCalls int           // under way at once; further ones are not offered
	Deadline time.Duration // of each call, from its planned start
	Duration time.Duration // of each measurement

	Progress func(done, total int, what string)
}

// A Curve is how a service behaves around its capacity. All rates are calls a second.
type Curve struct {
	Capacity float64      `json:"capacity"`
	Loads    []CurvePoint `json:"loads"`
}

// A CurvePoint is the outcome of one load.
type CurvePoint struct {
	Multiple   float64 `json:"multiple"` // of the capacity, as planned
	Offered    float64 `json:"offered"`
	NotOffered bool    `json:"not_offered,omitempty"` // too many of the planned calls could not be started in time
	Successes  float64 `json:"successes"`
	P99        float64 `json:"p99_seconds,omitempty"` // of the successes, from their planned start
}

// Measure measures the capacity, and then offers multiples of it.
func (l OpenLoop) Measure(ctx context.Context) (Curve, error) {
	steps := 1 + len(multiples)
	l.Progress(0, steps, "capacity")
	capacity, err := l.Capacity(ctx)
	if err != nil {
		return Curve{}, fmt.Errorf("measuring the capacity: %w", err)
	}

	curve := Curve{Capacity: capacity}
	for i, multiple := range multiples {
		what := fmt.Sprintf("%g times the capacity", multiple)
		l.Progress(1+i, steps, what)
		point, err := l.Offer(ctx, multiple*capacity)
		if err != nil {
			return Curve{}, fmt.Errorf("at %s: %w", what, err)
		}
		point.Multiple = multiple
		curve.Loads = append(curve.Loads, point)
	}
	return curve, nil
}

// Capacity returns the highest rate of callers that wait for each response. Too few would leave the service idle,
// and it may work more efficiently with many. So their number grows for as long as that raises the rate.
func (l OpenLoop) Capacity(ctx context.Context) (float64, error) {
	if err := l.Call(ctx); err != nil { // which connects
		return 0, err
	}

	var best float64
	for callers := l.Callers; ; callers = min(callersGrowth*callers, l.MaxCalls) {
		rate, err := l.closedLoop(ctx, callers)
		if err != nil {
			return 0, err
		}
		gained := rate > leastGain*best
		best = max(best, rate)

		// By Little's law, a call has taken callers/rate. With more callers, it would miss its deadline.
		slow := float64(callers) > rate*l.Deadline.Seconds()/2
		if !gained || slow || callers >= l.MaxCalls {
			return best, nil
		}
	}
}

// closedLoop returns the rate of so many callers, once all are under way.
func (l OpenLoop) closedLoop(ctx context.Context, callers int) (float64, error) {
	// Each caller's first call pays for connections and cold caches.
	errs := together(callers, func(int) error { return l.Call(ctx) })
	if err := l.unexpected(errs, callers); err != nil {
		return 0, err
	}

	var calls atomic.Int64
	begun := time.Now()
	errs = together(callers, func(int) error {
		for {
			if err := l.Call(ctx); err != nil {
				return err
			}
			calls.Add(1)
			if time.Since(begun) >= l.Duration {
				return nil
			}
		}
	})
	return float64(calls.Load()) / time.Since(begun).Seconds(), l.unexpected(errs, callers)
}

// unexpected returns the first error of a closed loop that ends the measurement. More callers than l.Callers may
// overload the service.
func (l OpenLoop) unexpected(errs []error, callers int) error {
	for _, err := range errs {
		if err != nil && (callers == l.Callers || !l.Expected(err)) {
			return err
		}
	}
	return nil
}

// Offer lets rate calls a second arrive as a Poisson process. It counts the successes that end within the measurement,
// since a queue that grows would otherwise seem to exceed the capacity.
func (l OpenLoop) Offer(ctx context.Context, rate float64) (CurvePoint, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	from := time.Now().Add(settlingDeadlines * l.Deadline)
	end := from.Add(l.Duration)
	measured := func(t time.Time) bool { return !t.Before(from) && t.Before(end) }
	// A call that starts much later than planned would measure the queue of this process.
	missed := func(due time.Time) bool { return time.Since(due) > l.Deadline/4 }

	var (
		planned          int
		offered, running atomic.Int64
		successes        histogram
		calls            sync.WaitGroup
	)
	call := func(due time.Time) {
		defer running.Add(-1)
		if missed(due) {
			return
		}
		if measured(due) {
			offered.Add(1)
		}

		ctx, cancel := context.WithDeadline(ctx, due.Add(l.Deadline))
		defer cancel()
		err := l.Call(ctx)
		now := time.Now()
		switch {
		case now.Sub(due) >= l.Deadline:
		case err == nil && measured(now):
			successes.add(now.Sub(due))
		case err != nil && !l.Expected(err):
			abort(err)
		}
	}

	random := rand.New(rand.NewPCG(1, 1))
	for due := time.Now(); due.Before(end); due = due.Add(time.Duration(random.ExpFloat64() / rate * float64(time.Second))) {
		if wait := time.Until(due); wait > 0 {
			ctxio.Sleep(ctx, wait)
		}
		if ctx.Err() != nil {
			break
		}
		if measured(due) {
			planned++
		}
		if running.Load() < int64(l.MaxCalls) && !missed(due) {
			running.Add(1)
			calls.Go(func() { call(due) })
		}
	}
	calls.Wait()

	return CurvePoint{
		Offered:    float64(offered.Load()) / l.Duration.Seconds(),
		NotOffered: float64(offered.Load()) < leastOffered*min(float64(planned), rate*l.Duration.Seconds()),
		Successes:  float64(successes.count()) / l.Duration.Seconds(),
		P99:        successes.quantile(0.99) / 1e6,
	}, context.Cause(ctx)
}
