package peer

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// queueWidth is how many calls of one Queue are under way to a node. Together with a node's other
// calls, two queues stay below the 128 that a connection admits.
const queueWidth = 20

// A Queue is a Transport for work that begins for thousands of keysets at once. Sent together, those
// calls would time out while they wait for the connection, and hold up all others. Safe for
// concurrent use.
type Queue struct {
	ctx       context.Context
	transport Transport
	lanes     sync.Map // *lane by place
}

type lane struct {
	turns     chan struct{}
	responses atomic.Int64
}

// NewQueue returns a Queue whose calls end with ctx.
func NewQueue(ctx context.Context, t Transport) *Queue { return &Queue{ctx: ctx, transport: t} }

// Call waits for its turn as long as the node responds to other calls, and then has CallTimeout.
// That takes the place of the caller's deadline.
func (q *Queue) Call(_ context.Context, to int, req []byte) ([]byte, error) {
	stored, _ := q.lanes.LoadOrStore(to, &lane{turns: make(chan struct{}, queueWidth)})
	l := stored.(*lane)
	if err := l.await(q.ctx); err != nil {
		return nil, err
	}
	defer func() { <-l.turns }()
	ctx, cancel := context.WithTimeout(q.ctx, CallTimeout)
	defer cancel()
	response, err := q.transport.Call(ctx, to, req)
	if err == nil {
		l.responses.Add(1)
	}
	return response, err
}

func (l *lane) await(ctx context.Context) error {
	for {
		before := l.responses.Load()
		select {
		case l.turns <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(CallTimeout):
		}
		if l.responses.Load() == before {
			return context.DeadlineExceeded
		}
	}
}
