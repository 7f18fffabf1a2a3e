package node

import (
	"fmt"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/protocol"
)

// A caller's refused requests get refusalBurst lines in the audit record, and then
// refusalsPerSecond.
const (
	refusalBurst      = 1000
	refusalsPerSecond = 1
)

// refusals bounds the lines about refused requests. Nothing came of these, and a client
// without any right could otherwise fill the disk, without which nobody is served. Safe for
// concurrent use.
type refusals struct {
	mu sync.Mutex
	of map[protocol.ClientKey]*unrecorded // few: only configured clients and nodes can connect
}

type unrecorded struct {
	caller protocol.Caller
	lines  *rate.Limiter
	passed int       // requests since the last line
	since  time.Time // of the first of them
}

// leftOutFor is how long a refused request stays unmentioned. If its caller falls silent, a line
// of its own says so: audit verify would otherwise miss the request here.
const leftOutFor = time.Minute

// line reports whether a refused request gets a line, and how many before it got none, which
// that line must say.
func (r *refusals) line(caller protocol.Caller) (leftOut int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	of := r.of[caller.Key]
	if of == nil {
		if r.of == nil {
			r.of = map[protocol.ClientKey]*unrecorded{}
		}
		of = &unrecorded{caller: caller, lines: rate.NewLimiter(refusalsPerSecond, refusalBurst)}
		r.of[caller.Key] = of
	}
	if !of.lines.Allow() {
		of.pass(1)
		return 0, false
	}
	leftOut, of.passed = of.passed, 0
	return leftOut, true
}

func (u *unrecorded) pass(count int) {
	if u.passed == 0 {
		u.since = time.Now()
	}
	u.passed += count
}

// unwritten takes back that requests were mentioned: the record could not be written.
func (r *refusals) unwritten(caller protocol.Caller, count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.of[caller.Key].pass(count)
}

func leftOutText(count int) string {
	if count == 0 {
		return ""
	}
	return fmt.Sprintf(audit.LeftOut, count)
}

// due returns the callers of whom requests have been unmentioned for at least so long, and how
// many. They count as mentioned then.
func (r *refusals) due(age time.Duration) map[protocol.Caller]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	var due map[protocol.Caller]int
	for _, of := range r.of {
		if of.passed > 0 && time.Since(of.since) >= age {
			if due == nil {
				due = map[protocol.Caller]int{}
			}
			due[of.caller], of.passed = of.passed, 0
		}
	}
	return due
}
