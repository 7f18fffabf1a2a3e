package migrate

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
)

// maxRetryAfter is how long a migration waits at most before one attempt.
const maxRetryAfter = 2 * time.Minute

// A busyError is a refusal that says when to try again.
type busyError struct {
	cause error
	until time.Time
}

func (e busyError) Error() string { return e.cause.Error() }
func (e busyError) Unwrap() error { return e.cause }

// withRetryAfter returns a busyError if the header of a refusal has a valid Retry-After, and otherwise err.
func withRetryAfter(err error, header http.Header, now time.Time) error {
	const rounding = time.Second // Vault rounds down
	text := header.Get("Retry-After")
	if seconds, parseErr := strconv.ParseUint(text, 10, 31); parseErr == nil {
		return busyError{err, now.Add(time.Duration(seconds)*time.Second + rounding)}
	}
	if date, parseErr := http.ParseTime(text); parseErr == nil { // as a proxy may send
		return busyError{err, date.Add(rounding)}
	}
	return err
}

// waitAsTold waits before the attempt that follows a busyError.
func (v *Vault) waitAsTold(ctx context.Context, previous error) error {
	busy, ok := errors.AsType[busyError](previous)
	wait := min(time.Until(busy.until), v.patience)
	if !ok || wait <= 0 {
		return nil
	}
	if v.cfg.Waiting != nil {
		v.cfg.Waiting(wait)
	}
	ctxio.Sleep(ctx, wait)
	return ctx.Err()
}
