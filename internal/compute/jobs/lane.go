package jobs

import (
	"context"
	"sync"

	"github.com/tae/tae/protocol"
)

// laneClients is half of the workers of a node with one processor. A waiting request
// occupies a worker, and the others must remain for ordinary requests.
const laneClients = 4

var errLaneFull = &protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: 50, Text: "too many compute requests at once"}

// A lane runs the arithmetic of one request at a time, and admits one request of each client.
type lane struct {
	running chan struct{}

	mu      sync.Mutex
	clients map[protocol.ClientKey]bool
}

func newLane() *lane {
	return &lane{running: make(chan struct{}, 1), clients: map[protocol.ClientKey]bool{}}
}

func (l *lane) run(ctx context.Context, client protocol.ClientKey, work func() ([]byte, error)) ([]byte, error) {
	if !l.enter(client) {
		return nil, errLaneFull
	}
	defer l.leave(client)
	select {
	case l.running <- struct{}{}:
		defer func() { <-l.running }()
		return work()
	case <-ctx.Done():
		return nil, errLaneFull
	}
}

func (l *lane) enter(client protocol.ClientKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.clients[client] || len(l.clients) == laneClients {
		return false
	}
	l.clients[client] = true
	return true
}

func (l *lane) leave(client protocol.ClientKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.clients, client)
}
