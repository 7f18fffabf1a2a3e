package client

import (
	"context"
	"errors"
	"sync"

	"github.com/tae/tae/internal/cluster/p2p"
)

// send sends a request to a node. A node bounds the requests under way of all processes that
// share a key, and a client cannot know how many of these are its own to use. So one that is
// refused as too many joins a queue that lets only a few through at a time. There it is sent
// again for as long as the node answers other requests of this client.
func (c *Client) send(ctx context.Context, place int, req []byte) ([]byte, error) {
	o := c.overflowAt(place)
	call := func() (answer []byte, before uint64, err error) {
		before = o.begin()
		answer, err = c.transport.Call(ctx, place, req)
		o.end(err == nil)
		return answer, before, err
	}
	answer, _, err := call()
	if err == nil || !errors.Is(err, p2p.ErrBusy) {
		return answer, err
	}
	select {
	case o.queue <- struct{}{}:
		defer func() { <-o.queue }()
	case <-ctx.Done():
		return nil, err
	}
	for {
		answer, before, err := call()
		if !errors.Is(err, p2p.ErrBusy) || !o.awaitAnswer(ctx, before) {
			return answer, err
		}
	}
}

// An overflow is the state of send for one node.
type overflow struct {
	queue limiter

	mu       sync.Mutex
	changed  sync.Cond
	running  int
	answered uint64
}

func (c *Client) overflowAt(place int) *overflow {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.overflow[place]
	if o == nil {
		if c.overflow == nil {
			c.overflow = map[int]*overflow{}
		}
		o = &overflow{queue: make(limiter, chunksInFlight)}
		o.changed.L, c.overflow[place] = &o.mu, o
	}
	return o
}

// begin counts a request as under way, and returns the number of answers so far.
func (o *overflow) begin() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.running++
	return o.answered
}

func (o *overflow) end(answered bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.running--; answered {
		o.answered++
	}
	o.changed.Broadcast()
}

// awaitAnswer reports whether more than so many answers come before ctx or the last request ends.
func (o *overflow) awaitAnswer(ctx context.Context, before uint64) bool {
	defer context.AfterFunc(ctx, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.changed.Broadcast()
	})()
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.answered == before && o.running > 0 && ctx.Err() == nil {
		o.changed.Wait()
	}
	return o.answered > before && ctx.Err() == nil
}
