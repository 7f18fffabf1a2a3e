package bench

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// fifoLoop measures a server that takes 10 ms for each call, in order of arrival.
func fifoLoop(maxCalls int) OpenLoop {
	core := make(chan struct{}, 1)
	call := func(ctx context.Context) error {
		select {
		case core <- struct{}{}:
			time.Sleep(10 * time.Millisecond)
			<-core
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return OpenLoop{Call: call, Expected: func(error) bool { return false }, Callers: 4, MaxCalls: maxCalls,
		Deadline: time.Second, Duration: 20 * time.Second, Progress: func(int, int, string) {}}
}

func TestOpenLoopShowsACollapse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		curve, err := fifoLoop(1000).Measure(t.Context())
		if err != nil || math.Round(curve.Capacity) != 100 || len(curve.Loads) != 4 {
			t.Fatalf("%+v, %v", curve, err)
		}
		for _, p := range curve.Loads {
			if p.NotOffered || math.Abs(p.Offered/p.Multiple-100) > 10 {
				t.Errorf("the load was not offered: %+v", p)
			}
		}
		if half := curve.Loads[0]; math.Abs(half.Successes-half.Offered) > 1 || half.P99 < 0.01 || half.P99 > 0.1 {
			t.Errorf("below the capacity: %+v", half)
		}
		if most := curve.Loads[3]; most.Successes > 5 {
			t.Errorf("late responses count as successes: %+v", most)
		}
	})
}

func TestOpenLoopSaysWhatItCouldNotOffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		curve, err := fifoLoop(50).Measure(t.Context())
		var out strings.Builder
		if err := errors.Join(err, OverloadRun{Curve: curve}.Print(&out)); err != nil {
			t.Fatal(err)
		}
		if text := out.String(); strings.Count(text, "could not offer") != 2 || !strings.Contains(text, "5 times the capacity, only 1.0 times") {
			t.Error(text)
		}
	})
}

// The first four callers would keep a distant server busy for an eighth of the time.
func TestOpenLoopFindsTheCapacityOfADistantServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := fifoLoop(1000)
		serve := l.Call
		l.Call = func(ctx context.Context) error {
			time.Sleep(300 * time.Millisecond)
			return serve(ctx)
		}
		if curve, err := l.Measure(t.Context()); err != nil || math.Abs(curve.Capacity-100) > 3 {
			t.Errorf("%+v, %v", curve, err)
		}
	})
}

func TestOverloadRunSaysIfTheCapacityIsTooLow(t *testing.T) {
	for successes, tooLow := range map[float64]bool{100: false, 200: true} {
		var out strings.Builder
		err := OverloadRun{Curve: Curve{Capacity: 100, Loads: []CurvePoint{{Successes: successes}}}}.Print(&out)
		if err != nil || strings.Contains(out.String(), "Raise --inflight") != tooLow {
			t.Errorf("with %v successes: %v\n%s", successes, err, &out)
		}
	}
}

func TestOpenLoopEndsAtAnotherError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, denied := fifoLoop(1000), errors.New("denied")
		serve, revoked := l.Call, time.Now().Add(2*l.Duration)
		l.Call = func(ctx context.Context) error {
			if time.Now().After(revoked) {
				return denied
			}
			return serve(ctx)
		}
		if _, err := l.Measure(t.Context()); !errors.Is(err, denied) {
			t.Errorf("got %v", err)
		}
	})
}
