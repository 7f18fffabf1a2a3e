package sqltable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tae/tae/internal/base/retry"
)

// DefaultTimeout is long enough for a restart or a failover.
const DefaultTimeout = time.Minute

// ErrTimeout means that a statement was canceled because it took too long.
var ErrTimeout = errors.New("no response from the database")

func timedOut(timeout time.Duration) error { return fmt.Errorf("%w within %v", ErrTimeout, timeout) }

// Retry is RetryWithin with no limit on an attempt.
func Retry(ctx context.Context, warn func(error), do func() error) error {
	return RetryWithin(ctx, 0, warn, func(context.Context) error { return do() })
}

// RetryWithin repeats do while it fails with a Transient error, the first of which it passes
// to warn, if set. A commit may have succeeded although its connection was lost, so do must
// be idempotent.
//
// timeout limits both the outage and each attempt; one that times out is not repeated. With
// 0, an outage may last DefaultTimeout and attempts have no limit.
func RetryWithin(ctx context.Context, timeout time.Duration, warn func(error), do func(context.Context) error) error {
	policy := retry.Policy{Initial: 10 * time.Millisecond, Max: time.Second, Timeout: cmp.Or(timeout, DefaultTimeout)}
	outage := func(err error) bool { return Transient(err) && !errors.Is(err, ErrTimeout) }
	err := policy.Do(ctx, outage, func() error {
		err := attempt(ctx, timeout, do)
		if warn != nil && outage(err) && ctx.Err() == nil {
			warn(fmt.Errorf("database unavailable, retrying for up to %v: %w", policy.Timeout, err))
			warn = nil
		}
		return err
	})
	if outage(err) && ctx.Err() == nil {
		return fmt.Errorf("database unavailable for %v: %w", policy.Timeout, err)
	}
	return err
}

func attempt(ctx context.Context, timeout time.Duration, do func(context.Context) error) error {
	if timeout == 0 {
		return do(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := do(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return timedOut(timeout)
	}
	return err
}
