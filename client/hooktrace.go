package client

import (
	"context"
	"encoding/hex"
	"slices"
	"sync"

	"github.com/tae/tae/protocol"
)

const (
	// maxTracedRequests bounds Call.Requests.
	maxTracedRequests = 256
	// auditHashSize is how many bytes of a request's hash an audit entry has.
	auditHashSize = 16
)

// A trace collects what happens below a call, and travels in its context. A nil *trace collects
// nothing. Safe for concurrent use.
type trace struct {
	// parents also get all that is noted, as a rotation does of the calls that are made within it.
	parents []*trace

	mu     sync.Mutex
	traced traced
	shared *trace // of the request that the call shares with others; see join
	ended  bool
}

// traced is the content of a trace. The elements of its slices never change, so that the calls
// of a shared request need no copies.
type traced struct {
	requests           []string
	omitted            int
	nodes              []string // sorted
	checked, unchecked bool     // some object is so
}

func (x *traced) addRequest(hash string) {
	switch {
	case slices.Contains(x.requests, hash):
	case len(x.requests) < maxTracedRequests:
		x.requests = append(x.requests, hash)
	default:
		x.omitted++
	}
}

func (x *traced) addNode(name string) {
	if i, found := slices.BinarySearch(x.nodes, name); !found {
		x.nodes = slices.Concat(x.nodes[:i], []string{name}, x.nodes[i:])
	}
}

func (x *traced) merge(other traced) {
	x.omitted += other.omitted
	x.checked = x.checked || other.checked
	x.unchecked = x.unchecked || other.unchecked
	if len(x.requests) == 0 && len(x.nodes) == 0 {
		x.requests, x.nodes = slices.Clip(other.requests), other.nodes
		return
	}
	for _, hash := range other.requests {
		x.addRequest(hash)
	}
	for _, name := range other.nodes {
		x.addNode(name)
	}
}

type traceKey struct{}

func traceOf(ctx context.Context) *trace {
	t, _ := ctx.Value(traceKey{}).(*trace)
	return t
}

// note applies a change to a trace and its ancestors, unless they have ended.
func (t *trace) note(change func(*traced)) {
	if t == nil {
		return
	}
	t.mu.Lock()
	if !t.ended {
		change(&t.traced)
	}
	t.mu.Unlock()
	for _, parent := range t.parents {
		parent.note(change)
	}
}

// join makes a call part of a shared request, or of none if that is nil. The call takes over what
// its previous request has noted so far, which is all of it unless the caller has given up.
func (t *trace) join(shared *trace) {
	if t == nil {
		return
	}
	t.mu.Lock()
	previous := t.shared
	t.shared = shared
	t.mu.Unlock()
	if previous == nil {
		return
	}
	previous.mu.Lock()
	content := previous.traced
	previous.mu.Unlock()
	t.note(func(x *traced) { x.merge(content) })
}

// end returns the content, which no longer changes.
func (t *trace) end() traced {
	t.join(nil)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	return t.traced
}

// sent notes a request, and reports whether it is one on objects. It ignores others.
func (t *trace) sent(req []byte) bool {
	if t == nil {
		return false
	}
	summary, onObjects := protocol.Summarize(req)
	if !onObjects {
		return false
	}
	hash := hex.EncodeToString(summary.Request[:auditHashSize])
	t.note(func(x *traced) { x.addRequest(hash) })
	return true
}

// responded notes a node's response or refusal.
func (t *trace) responded(c *Client, place int) {
	if t == nil {
		return
	}
	name := c.view.Name(place)
	t.note(func(x *traced) { x.addNode(name) })
}

// made notes new or rotated objects.
func (t *trace) made(checked bool) {
	t.note(func(x *traced) {
		if checked {
			x.checked = true
		} else {
			x.unchecked = true
		}
	})
}

// withSharedTrace returns the context of a request that the calls share.
func withSharedTrace(ctx context.Context, calls []*single) context.Context {
	shared := new(trace)
	for _, s := range calls {
		traceOf(s.ctx).join(shared)
	}
	return context.WithValue(ctx, traceKey{}, shared)
}
