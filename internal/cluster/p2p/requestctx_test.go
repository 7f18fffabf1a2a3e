package p2p

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// A request's context ends as one of the standard library with the same parent, deadline and
// cancellation does, whether it is watched from the start, late, or never.
func TestRequestContextEnds(t *testing.T) {
	const deadline = 3 * time.Second
	for _, end := range []struct {
		what string
		by   func(stream, cancel func())
		want error
	}{
		{"nothing", func(_, _ func()) {}, nil},
		{"its stream", func(stream, _ func()) { stream() }, context.Canceled},
		{"cancel", func(_, cancel func()) { cancel() }, context.Canceled},
		{"cancel and its stream", func(stream, cancel func()) { cancel(); stream() }, context.Canceled},
		{"its deadline", func(_, _ func()) { time.Sleep(deadline) }, context.DeadlineExceeded},
		{"its deadline, then cancel", func(_, cancel func()) { time.Sleep(deadline); synctest.Wait(); cancel() }, context.DeadlineExceeded},
	} {
		for _, watched := range []string{"before", "after", "never", "by a child"} {
			synctest.Test(t, func(t *testing.T) {
				stream, endStream := context.WithCancel(t.Context())
				defer endStream()
				c := &requestContext{stream: stream, deadline: time.Now().Add(deadline)}
				defer c.cancel()
				var child context.Context
				switch watched {
				case "before":
					c.Done()
				case "by a child":
					var cancel context.CancelFunc
					child, cancel = context.WithCancel(c)
					defer cancel()
				}
				end.by(endStream, c.cancel)
				synctest.Wait()
				if got := c.Err(); got != end.want && !(watched == "never" && end.want != nil && got != nil) {
					t.Errorf("ended by %s, watched %s: %v", end.what, watched, got)
				}
				if watched == "never" {
					return
				}
				select {
				case <-c.Done():
					if end.want == nil {
						t.Errorf("ended by %s, watched %s: done", end.what, watched)
					}
				default:
					if end.want != nil {
						t.Errorf("ended by %s, watched %s: not done", end.what, watched)
					}
				}
				if child != nil && child.Err() != end.want {
					t.Errorf("ended by %s: its child says %v", end.what, child.Err())
				}
			})
		}
	}
}

func TestRequestContextTellsItsDeadline(t *testing.T) {
	late, soon := time.Now().Add(2*time.Hour), time.Now().Add(time.Hour)
	stream, cancel := context.WithDeadline(t.Context(), soon)
	defer cancel()
	for _, c := range []*requestContext{{stream: stream, deadline: late}, {stream: stream}, {stream: t.Context(), deadline: soon}} {
		if d, ok := c.Deadline(); !ok || !d.Equal(soon) {
			t.Errorf("%v, %v", d, ok)
		}
	}
	if _, ok := (&requestContext{stream: t.Context()}).Deadline(); ok {
		t.Error("a deadline from nowhere")
	}
}

// A handler that does not wait for its context costs one allocation for it.
func TestRequestContextIsCheap(t *testing.T) {
	stream := t.Context()
	if n := testing.AllocsPerRun(100, func() {
		c := &requestContext{stream: stream, deadline: time.Now().Add(time.Hour)}
		if c.Err() != nil {
			t.Error("ended")
		}
		c.cancel()
	}); n > 1 {
		t.Errorf("%.0f allocations", n)
	}
}

func TestDisconnectedOutlastsTheRequest(t *testing.T) {
	seen := make(chan (<-chan struct{}), 1)
	c := newCluster(t, 1, 1, func(ctx context.Context, _ Caller, req []byte) []byte {
		seen <- Disconnected(ctx)
		return req
	}, nil)
	cl := c.client(0, nil)
	if _, err := cl.Call(within(t, limit), 1, []byte("x")); err != nil {
		t.Fatal(err)
	}

	disconnected := <-seen
	select {
	case <-disconnected:
		t.Fatal("the channel is closed while the client is connected")
	default:
	}

	cl.Close()
	select {
	case <-disconnected:
	case <-within(t, limit).Done():
		t.Error("the channel is open after the client has gone")
	}
}
