package s3store

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/tae/tae/internal/base/retry"
)

const (
	// patience is how long requests are repeated, enough for a restart or a failover.
	patience = time.Minute
	// requestTimeout ends a request that hangs. It allows for a part on a slow line.
	requestTimeout = 10 * time.Minute
)

// A retrier repeats requests. They share its patience, so that a server that stays down
// costs one minute and not one per object.
type retrier struct {
	patience time.Duration
	warn     func(error)

	mu             sync.Mutex
	failingSince   time.Time // zero if the last request got through
	warned         time.Time
	lastError      error
	suspendedUntil time.Time
}

// do repeats request while it fails with a transient error.
func (r *retrier) do(ctx context.Context, request func(context.Context) error) error {
	if err := r.suspended(); err != nil {
		return r.unavailable(err)
	}
	policy := retry.Policy{Initial: 15 * time.Millisecond, Max: 2 * time.Second, Timeout: r.patience}
	err := policy.Do(ctx, func(err error) bool { return transient(err) && !r.exhausted() }, func() error {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		begun := time.Now()
		err := explain(request(attempt))
		if err != nil && ctx.Err() == nil && transient(err) {
			r.noteFailure(err, time.Since(begun))
		}
		return err
	})
	switch {
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case err != nil && transient(err):
		return r.unavailable(err)
	}
	r.reset()
	return err
}

// unavailable does not wrap err, so that an enclosing request is not repeated.
func (r *retrier) unavailable(err error) error {
	return fmt.Errorf("S3 unavailable for %v: %v", r.patience, err)
}

// suspended returns the last error for as long as its request took, once the patience is
// exhausted. A server that hangs would otherwise cost each remaining object a timeout.
func (r *retrier) suspended() error {
	exhausted := r.exhausted()
	r.mu.Lock()
	defer r.mu.Unlock()
	if exhausted && time.Now().Before(r.suspendedUntil) {
		return r.lastError
	}
	return nil
}

func (r *retrier) noteFailure(err error, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastError, r.suspendedUntil = err, time.Now().Add(took)
	if r.failingSince.IsZero() {
		r.failingSince = time.Now()
	}
	if time.Since(r.warned) > 2*r.patience {
		r.warned = time.Now()
		r.warn(fmt.Errorf("S3 request failed, retrying for up to %v: %w", r.patience, err))
	}
}

func (r *retrier) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failingSince = time.Time{}
}

// exhausted reports whether every request has failed for longer than the patience.
func (r *retrier) exhausted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.failingSince.IsZero() && time.Since(r.failingSince) > r.patience
}
