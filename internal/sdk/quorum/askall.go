package quorum

import (
	"context"
	"errors"
	"time"

	"github.com/tae/tae/internal/cluster/nodelist"
	"github.com/tae/tae/internal/sdk/knownkeysets"
)

// Grace is how long to wait for the remaining nodes once enough have answered.
const Grace = time.Second

// AskAll sends one request to the nodes at the given places, and passes each answer to
// each, with the node's index among places. It returns when each reports that the answers
// are enough, when all nodes have answered, or a grace period after the answers of need
// nodes were good. It repeats nothing.
func (s *Sender) AskAll(ctx context.Context, places []int, req []byte, need int, each func(node int, answer []byte) (bool, error)) []Result {
	// Requests go on for the grace period after AskAll returns. Their answers show the
	// client which nodes are fast, before it sends requests that take longer.
	outlasting := Outlast(ctx)
	defer outlasting.EndAfter(Grace)
	calls := outlasting.Context
	traced := s.client.Sent(ctx, req)
	n := len(places)
	events := make(chan event, n)
	for node := 1; node <= n; node++ {
		s.Go(func() {
			begun := time.Now()
			answer, err := s.client.Call(calls, places[node-1], req)
			if calls.Err() == nil {
				s.Health.note(places[node-1], time.Since(begun), err)
			}
			events <- event{node: node, answer: answer, err: err}
		})
	}
	results := make([]Result, n)
	for i := range results {
		results[i] = Result{Place: places[i], Err: context.DeadlineExceeded}
	}
	var late <-chan time.Time
	shrunk := 0
	for range n {
		select {
		case <-ctx.Done():
			return results
		case <-late:
			return results
		case e := <-events:
			if traced && e.err == nil {
				s.client.Responded(ctx, places[e.node-1])
			}
			enough := false
			if e.err == nil {
				enough, e.err = each(e.node, e.answer)
			}
			results[e.node-1].Err = Unnamed(e.err, e.node)
			if enough {
				return results
			}
			// A silent node may be the one that was replaced, and must not hold up a keyset that was created again.
			_, conflict := errors.AsType[*knownkeysets.ConflictError](e.err)
			graceBegins := false
			if e.err == nil || errors.Is(e.err, nodelist.ErrOutdated) || conflict {
				need--
				graceBegins = need == 0
			}
			// Nor one that has shrunk. Fewer nodes than the minimum could make that up, to cut off the honest ones.
			if low, ok := errors.AsType[*nodelist.ThresholdError](e.err); ok {
				shrunk++
				graceBegins = shrunk == low.Minimum
			}
			if graceBegins && late == nil {
				late = time.After(Grace)
			}
		}
	}
	return results
}

// Outlasting is the context of requests that may go on for a while after their operation.
type Outlasting struct {
	Context   context.Context
	operation context.Context
	cancel    context.CancelFunc
	detach    func() bool
}

// Outlast returns a context that ends with ctx, until EndAfter is called.
func Outlast(ctx context.Context) Outlasting {
	calls, cancel := context.WithCancel(context.WithoutCancel(ctx))
	return Outlasting{Context: calls, operation: ctx, cancel: cancel, detach: context.AfterFunc(ctx, cancel)}
}

// EndAfter ends the context after d, whatever becomes of the operation's, or at once if that has ended already.
func (o Outlasting) EndAfter(d time.Duration) {
	o.detach()
	if o.operation.Err() != nil { // a context is done before it starts its AfterFunc, so detach may have stopped that
		o.cancel()
		return
	}
	time.AfterFunc(d, o.cancel)
}
