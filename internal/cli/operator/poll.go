package operator

import (
	"context"
	"errors"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cli/exit"
)

// PollInterval is how often a waiting command usually asks the node for its status.
const PollInterval = 100 * time.Millisecond

// The errors with which Poll gives up. Callers replace them with a text that says what remains.
var (
	ErrTimedOut    = exit.With(exit.Quorum, errors.New("timed out"))
	ErrInterrupted = exit.With(exit.Interrupted, errors.New("interrupted"))
)

// Poll calls check at once, and then after every interval, until it reports done or fails. It
// returns the error of check, ErrTimedOut if the deadline of ctx passes, or ErrInterrupted if ctx is
// canceled. Even then check has run once, so that finished work is never reported as unfinished.
func Poll(ctx context.Context, interval time.Duration, check func() (done bool, err error)) error {
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		if !ctxio.Sleep(ctx, interval) {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return ErrTimedOut
			}
			return ErrInterrupted
		}
	}
}

// TimeLeft returns the timeout for a wait that shares a deadline with earlier ones. Past the
// deadline, that is still enough to ask the node once.
func TimeLeft(deadline time.Time) time.Duration {
	return max(time.Until(deadline), 2*PollInterval)
}
