package retry

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

var errBusy, errDenied = errors.New("busy"), errors.New("denied")

func isBusy(err error) bool { return err == errBusy }

func TestDo(t *testing.T) {
	// Each attempt takes a minute, and the fifth returns last.
	for name, c := range map[string]struct {
		policy     Policy
		deadline   time.Duration
		last, want error
		calls      int
	}{
		"success":   {Policy{}, time.Hour, nil, nil, 5},
		"permanent": {Policy{}, time.Hour, errDenied, errDenied, 5},
		"attempts":  {Policy{Attempts: 3}, time.Hour, nil, errBusy, 3},
		"timeout":   {Policy{Timeout: time.Second}, time.Hour, nil, errBusy, 2},
		"canceled":  {Policy{}, time.Second, nil, context.DeadlineExceeded, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			calls := 0
			c.policy.Initial, c.policy.Max = time.Millisecond, time.Second
			err := c.policy.Do(ctx, isBusy, func() error {
				time.Sleep(time.Minute)
				if calls++; calls == 5 {
					return c.last
				}
				return errBusy
			})
			if err != c.want || calls != c.calls {
				t.Errorf("%s: %v after %d calls, want %v after %d", name, err, calls, c.want, c.calls)
			}
		})
	}
}

func TestPausesDoubleUpToTheMaximum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls []time.Time
		Policy{Initial: time.Second, Max: 8 * time.Second, Attempts: 10}.Do(t.Context(), isBusy, func() error {
			calls = append(calls, time.Now())
			return errBusy
		})
		for i := range 9 {
			if got, want := calls[i+1].Sub(calls[i]), time.Second<<min(i, 3); (got - want).Abs() > want/2+1 {
				t.Errorf("pause %d took %v, want about %v", i, got, want)
			}
		}
	})
}
