package p2p

import (
	"io"
	"math"
	"runtime"
	"slices"
	"sync"
	"time"
)

// An outbox sends the frames of many goroutines on one stream, in batches. A goroutine
// that adds a frame while nobody writes becomes the writer, so that a single request
// needs no other goroutine. Frames that are added meanwhile are sent together in the next
// Write.
type outbox struct {
	w     io.Writer
	wake  chan struct{} // the background writer takes over
	broke func(error)   // called once, with the first write error

	pool *sync.Pool // of *[]byte, shared by the host's outboxes

	mu      sync.Mutex
	drained sync.Cond // on mu: buf became shorter or the outbox closed
	held    *[]byte   // from the pool; *held is the queue, nil when it is empty
	writing bool
	since   time.Time // when the Write under way began, or was due
	due     time.Time // the deadline of the call that writes; zero: none, or the background writer
	busy    time.Time // until then, letting others run first takes too long
	much    time.Time // when the last Write of at least largeWrite bytes ended
	closed  bool
}

func newOutbox(w io.Writer, pool *sync.Pool, broke func(error)) *outbox {
	o := &outbox{w: w, wake: make(chan struct{}, 1), broke: broke, pool: pool}
	o.drained.L = &o.mu
	return o
}

// A writer says which goroutine writes a frame that is added while nobody writes.
type writer int

const (
	background writer = iota
	caller            // the caller, which waits if the stream takes no data
	// callerOfAll is the caller, after it has let other runnable goroutines add their
	// frames. A Write is a system call and wakes the peer, which takes longer than
	// everything else in a request of 100 items. If they have added more than inlineLimit,
	// the background writer writes it, since that could block the caller beyond its
	// deadline.
	callerOfAll
)

// add queues a frame.
func (o *outbox) add(f *frame, by writer) {
	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		return
	}
	if o.held == nil {
		if o.held, _ = o.pool.Get().(*[]byte); o.held == nil {
			o.held = new([]byte)
		}
	}
	*o.held = f.appendTo(slices.Grow(*o.held, f.size()))
	if o.writing {
		o.mu.Unlock()
		return
	}
	now := time.Now()
	o.writing, o.since = true, now
	if by != background && f.millis != 0 {
		o.due = now.Add(time.Duration(f.millis) * time.Millisecond)
	}
	gather := by == callerOfAll && now.After(o.busy)
	o.mu.Unlock()
	most := math.MaxInt
	if gather {
		o.letOthersRun(now)
		most = inlineLimit
	}
	if by == background || o.writeOnce(most) {
		select {
		case o.wake <- struct{}{}:
		default:
		}
	}
}

const (
	// gatherLimit is how long the caller may wait for others to add their frames: a few
	// requests of 100 items are prepared in a millisecond. In a process that computes on all
	// processors it takes hundreds, in which all these requests wait.
	gatherLimit = 10 * time.Millisecond
	// busyFor is how long the outbox does not try again after that.
	busyFor = 10 * time.Second
)

// letOthersRun yields the processor once.
func (o *outbox) letOthersRun(now time.Time) {
	runtime.Gosched()
	if took := time.Since(now); took > gatherLimit {
		o.mu.Lock()
		o.busy = now.Add(took + busyFor)
		o.mu.Unlock()
	}
}

// run is the background writer; it ends when done does.
func (o *outbox) run(done <-chan struct{}) {
	for {
		select {
		case <-o.wake:
			for o.writeOnce(math.MaxInt) {
			}
		case <-done:
			return
		}
	}
}

// writeOnce writes what is queued and reports whether more was added meanwhile. If more
// than most bytes are queued, it writes nothing and returns true. Only the goroutine that
// set writing may call it.
func (o *outbox) writeOnce(most int) (more bool) {
	o.mu.Lock()
	if o.queued() > most {
		o.due = time.Time{}
		o.mu.Unlock()
		return true
	}
	held := o.held
	o.held = nil
	if held == nil { // closed meanwhile
		o.writing = false
		o.mu.Unlock()
		return false
	}
	o.drained.Broadcast()
	o.mu.Unlock()

	var err error
	for rest := *held; len(rest) > 0 && err == nil; {
		n := min(len(rest), maxWrite)
		_, err = o.w.Write(rest[:n])
		rest = rest[n:]
		o.mu.Lock()
		if o.since = time.Now(); n >= largeWrite {
			o.much = o.since
		}
		o.mu.Unlock()
	}

	clear(*held) // responses hold masks
	*held = (*held)[:0]
	o.pool.Put(held)
	o.mu.Lock()
	if err != nil {
		o.closed, o.held = true, nil
		o.drained.Broadcast()
	}
	more = o.held != nil
	o.writing, o.due = more, time.Time{}
	o.mu.Unlock()
	if err != nil {
		o.broke(err)
	}
	return more
}

// idle reports whether everything queued has been handed to the stream.
func (o *outbox) idle() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.writing || o.closed
}

// buffered returns the bytes queued and not yet handed to the stream.
func (o *outbox) buffered() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.queued()
}

func (o *outbox) queued() int {
	if o.held == nil {
		return 0
	}
	return len(*o.held)
}

// waitBelow waits until at most limit bytes are queued or the outbox is closed.
func (o *outbox) waitBelow(limit int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.queued() > limit && !o.closed {
		o.drained.Wait()
	}
}

// stuck reports whether one Write, of at most maxWrite bytes, has been under way since
// before t.
func (o *outbox) stuck(t time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.writing && o.since.Before(t)
}

// largeWrite bytes take half a second on a slow line.
const largeWrite = slowLine / 2

// wroteMuch reports whether a Write is under way, or a large one has ended after t.
func (o *outbox) wroteMuch(t time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.writing || o.much.After(t)
}

// maxHeld is how long after its deadline a call may still be in a Write.
const maxHeld = time.Second

// holdsCaller reports whether a Write keeps a call for longer than that. A node that answers
// requests and yet takes no more data could otherwise hold it for FrameTimeout.
func (o *outbox) holdsCaller(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	t := now.Add(-maxHeld)
	return o.writing && !o.due.IsZero() && o.due.Before(t) && o.since.Before(t)
}

func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed, o.held = true, nil
	o.drained.Broadcast()
}
