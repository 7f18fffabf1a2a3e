package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// timedOut reports whether the deadline of ctx has passed, and err is that of a request that it ended.
// The transport may notice the deadline just before ctx does.
func timedOut(ctx context.Context, err error) bool {
	if err == nil {
		return false
	}
	deadline, limited := ctx.Deadline()
	passed := limited && !time.Now().Before(deadline)
	return passed && errors.Is(err, ErrQuorum) && errors.Is(err, context.DeadlineExceeded)
}

// firstTimeout returns the first error for which timedOut holds, or nil.
func firstTimeout(ctx context.Context, results []Result) error {
	for i := range results {
		if timedOut(ctx, results[i].Err) {
			return results[i].Err
		}
	}
	return nil
}

// outOfTime is the advice for a batch that was cut off. Its last requests look as if the nodes did not
// respond, even if they are healthy, and the client cannot tell that from an outage.
func outOfTime(results []Result) error {
	succeeded := 0
	for _, r := range results {
		if r.Err == nil && r.Data != nil {
			succeeded++
		}
	}
	return fmt.Errorf("the batch ran out of time after %d of %d items, so the nodes may be healthy; "+
		"send fewer items at once, or allow more time", succeeded, len(results))
}

// explainTimeout adds outOfTime to the errors of the items that were cut off.
func explainTimeout(ctx context.Context, results []Result) {
	advice := outOfTime(results)
	advised := map[*QuorumError]error{} // the items of one request share their error
	for i, r := range results {
		q, ok := r.Err.(*QuorumError)
		if !ok {
			continue
		}
		if advised[q] == nil && timedOut(ctx, q) {
			advised[q] = withAdvice(q, advice)
		}
		results[i].Err = cmp.Or(advised[q], r.Err)
	}
}
