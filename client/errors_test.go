package client

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/sdk/quorum"
	"github.com/tae/tae/protocol"
)

func busyFor(d time.Duration) error {
	return &protocol.NodeError{Node: 1, Err: &protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: uint32(d.Milliseconds()), Text: "10 of 10 items of today are used"}}
}

// The nodes can serve again when the last node that a quorum needs is ready.
func TestRetryAfter(t *testing.T) {
	const day = 14*time.Hour + 46*time.Minute + 40*time.Second
	denied, down := &protocol.Refusal{Code: protocol.CodeDenied}, errors.New("connection refused")
	noQuorum := func(kind error, need int, errs ...error) error {
		e := &QuorumError{Kind: kind, Need: need}
		for i, err := range errs {
			e.Nodes = append(e.Nodes, NodeResult{Index: i + 1, Name: fmt.Sprint("n", i+1), Err: err})
		}
		return fmt.Errorf("in the caller's words: %w", e)
	}
	for name, c := range map[string]struct {
		err       error
		retryable bool
		after     time.Duration
	}{
		"none":               {nil, false, 0},
		"other":              {errors.New("x"), false, 0},
		"few answers":        {fmt.Errorf("x: %w", ErrFewAnswers), true, 0},
		"closed":             {ErrClosed, false, 0},
		"a day's budget":     {noQuorum(ErrBusy, 2, busyFor(day), busyFor(day), quorum.ErrNotAsked), true, day},
		"two of three soon":  {noQuorum(ErrBusy, 2, busyFor(day), busyFor(time.Second), busyFor(2*time.Second)), true, 2 * time.Second},
		"one that answered":  {noQuorum(ErrBusy, 2, nil, busyFor(time.Second), busyFor(day)), true, time.Second},
		"one that never can": {noQuorum(ErrBusy, 2, denied, busyFor(time.Second), busyFor(day)), true, day},
		"down":               {noQuorum(ErrQuorum, 2, down, down, nil), true, 0},
		"denied":             {noQuorum(ErrDenied, 2, denied, denied, busyFor(time.Second)), false, 0},
		"nobody known":       {noQuorum(ErrBusy, 2), true, 0},
		"a node's own":       {fmt.Errorf("%w: %w", ErrBusy, busyFor(time.Second)), true, time.Second},
	} {
		if got := Retryable(c.err); got != c.retryable {
			t.Errorf("%s: retryable %v", name, got)
		}
		if got := RetryAfter(c.err); got != c.after {
			t.Errorf("%s: after %v, want %v", name, got, c.after)
		}
	}
	if text := noQuorum(ErrBusy, 2, busyFor(day), busyFor(day), busyFor(day)).Error(); !strings.Contains(text, "are used; retry after 14h47m") {
		t.Error(text)
	}
}
