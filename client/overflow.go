package client

import (
	"context"
	"errors"

	"github.com/tae/tae/internal/p2p"
)

// send sends a request to a node. A node bounds the requests under way of all processes that
// share a key, and a client cannot know how many of these are its own to use. So one that is
// refused as too many is sent once more, in a queue that lets only a few through at a time.
func (c *Client) send(ctx context.Context, place int, req []byte) ([]byte, error) {
	answer, err := c.transport.Call(ctx, place, req)
	if err == nil || !errors.Is(err, p2p.ErrBusy) {
		return answer, err
	}
	queue := c.overflowQueue(place)
	select {
	case queue <- struct{}{}:
		defer func() { <-queue }()
		return c.transport.Call(ctx, place, req)
	case <-ctx.Done():
		return nil, err
	}
}

func (c *Client) overflowQueue(place int) limiter {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.overflow == nil {
		c.overflow = map[int]limiter{}
	}
	if c.overflow[place] == nil {
		c.overflow[place] = make(limiter, chunksInFlight)
	}
	return c.overflow[place]
}
