package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// A batchProgress records when the requests of a batch succeeded. Those that the deadline cuts off look
// as if no node responded, and only the earlier ones can tell a long batch from an outage.
type batchProgress struct {
	mu         sync.Mutex
	last       time.Time     // of a success, or else the start
	longestGap time.Duration // before a success
	succeeded  bool
}

// note records a success. It is safe for concurrent use.
func (p *batchProgress) note() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.longestGap = max(p.longestGap, now.Sub(p.last))
	p.last = now
	p.succeeded = true
}

// wasCutOff reports whether the deadline of ctx has passed, and requests succeeded at their usual pace until then.
func (p *batchProgress) wasCutOff(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	if !limited || time.Now().Before(deadline) {
		return false
	}

	const pause = 250 * time.Millisecond // as a busy machine may cause at any pace
	keptPace := deadline.Sub(p.last) <= 2*p.longestGap+pause
	return p.succeeded && keptPace
}

// explainTimeout applies batchTimeout to the errors of a batch.
func explainTimeout(results []Result) {
	succeeded := 0
	for _, r := range results {
		if r.Err == nil {
			succeeded++
		}
	}

	reworded := map[*QuorumError]error{} // the items of one request share their error
	for i, r := range results {
		q, ok := r.Err.(*QuorumError)
		if !ok {
			continue
		}
		if reworded[q] == nil {
			reworded[q] = batchTimeout(q, succeeded, len(results))
		}
		results[i].Err = reworded[q]
	}
}

// batchTimeout rewords an error that blames the nodes for the deadline, and returns any other unchanged.
// The result matches the same errors as err.
func batchTimeout(err error, succeeded, items int) error {
	if !errors.Is(err, ErrQuorum) || !errors.Is(err, context.DeadlineExceeded) {
		return err
	}

	text := fmt.Sprintf("the batch ran out of time after %d of %d items, although the nodes were responding; "+
		"send fewer items at once, or allow more time: %v", succeeded, items, context.DeadlineExceeded)
	if q, ok := err.(*QuorumError); ok { // which keeps its documented type
		reworded := *q
		reworded.text = text
		return &reworded
	}
	return &rewordedError{text, err}
}

type rewordedError struct {
	text  string
	cause error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.cause }
