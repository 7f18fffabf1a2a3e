package p2p

import (
	"context"
	"sync"
	"time"
)

// A requestContext is the context of one request. It ends with its stream, at its
// deadline, or by cancel. Most handlers never wait for it. So it makes its channel and
// timer only when somebody waits: they were a sixth of the allocations of a short
// request.
type requestContext struct {
	stream   context.Context
	deadline time.Time // zero: none

	mu     sync.Mutex
	err    error
	done   chan struct{} // nil until somebody waits
	unwind func() bool   // set together with done: stops watching the stream
	timer  *time.Timer   // set together with done if there is a deadline
}

var closed = func() chan struct{} { c := make(chan struct{}); close(c); return c }()

func (c *requestContext) Deadline() (time.Time, bool) {
	if d, ok := c.stream.Deadline(); ok && (c.deadline.IsZero() || d.Before(c.deadline)) {
		return d, true
	}
	return c.deadline, !c.deadline.IsZero()
}

func (c *requestContext) Value(key any) any {
	if key == (streamKey{}) {
		return c.stream
	}
	return c.stream.Value(key)
}

type streamKey struct{}

// Disconnected returns a channel that is closed when the stream ends on which a handler's request
// arrived. The caller may connect again. For any other context the channel is nil.
func Disconnected(ctx context.Context) <-chan struct{} {
	if stream, ok := ctx.Value(streamKey{}).(context.Context); ok {
		return stream.Done()
	}
	return nil
}

func (c *requestContext) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.check()
}

// check finds out whether the context has ended, if no goroutine watches that.
func (c *requestContext) check() error {
	if c.err != nil || c.done != nil {
		return c.err
	}
	if c.err = c.stream.Err(); c.err == nil && !c.deadline.IsZero() && !time.Now().Before(c.deadline) {
		c.err = context.DeadlineExceeded
	}
	return c.err
}

func (c *requestContext) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.done != nil:
	case c.check() != nil:
		c.done = closed
	default:
		c.done = make(chan struct{})
		c.unwind = context.AfterFunc(c.stream, func() { c.end(c.stream.Err()) })
		if !c.deadline.IsZero() {
			c.timer = time.AfterFunc(time.Until(c.deadline), func() { c.end(context.DeadlineExceeded) })
		}
	}
	return c.done
}

// cancel ends the context, as it ends when the request is answered.
func (c *requestContext) cancel() { c.end(context.Canceled) }

func (c *requestContext) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.check() != nil {
		return
	}
	c.err = err
	if c.done == nil {
		return
	}
	close(c.done)
	c.unwind()
	if c.timer != nil {
		c.timer.Stop()
	}
}
