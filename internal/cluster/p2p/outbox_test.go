package p2p

import (
	"bytes"
	"context"
	"errors"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// stalledStream is a stream to a node that has stopped reading: it takes one flow-control window.
type stalledStream struct {
	network.Stream
	mu    sync.Mutex
	room  int
	reset chan struct{}
	once  sync.Once
}

func (s *stalledStream) Write(p []byte) (int, error) {
	s.mu.Lock()
	fits := len(p) <= s.room
	if fits {
		s.room -= len(p)
	}
	s.mu.Unlock()
	if fits {
		return len(p), nil
	}
	<-s.reset
	return 0, errors.New("reset")
}
func (s *stalledStream) Reset() error { s.once.Do(func() { close(s.reset) }); return nil }

// keepingWriter keeps the memory that it is given, to see what becomes of it.
type keepingWriter struct{ last []byte }

func (w *keepingWriter) Write(p []byte) (int, error) { w.last = p; return len(p), nil }

func TestOutboxClearsWhatItSent(t *testing.T) {
	w := new(keepingWriter)
	f := frame{kind: kindAnswer, id: 1, body: []byte("mask")}
	newOutbox(w, new(sync.Pool), nil).add(&f, caller)
	if !bytes.Equal(w.last, make([]byte, f.size())) {
		t.Errorf("the pooled buffer holds %q", w.last)
	}
}

// A short request whose goroutine is the writer lets others add their frames first. Where they
// add more than the stream takes, the background writer writes, and the request returns at its
// deadline.
func TestWriterKeepsItsDeadline(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // makes the order certain, not the fault
	s := &stalledStream{room: 256 << 10, reset: make(chan struct{})}
	c := newSession(s, &Config{MaxFrame: 4 << 20, FrameTimeout: time.Second}, new(sync.Pool))
	go c.out.run(c.done)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go c.call(ctx, make([]byte, gatherFrom)) // under way
	for {
		c.mu.Lock()
		n := len(c.calls)
		c.mu.Unlock()
		if n == 1 && c.out.idle() {
			break
		}
		time.Sleep(time.Millisecond)
	}
	stop := time.AfterFunc(limit/2, func() { c.end(errors.New("the test gives up")) })
	defer stop.Stop()
	go c.call(ctx, make([]byte, 1<<20)) // runs at A's Gosched
	short, done := context.WithTimeout(ctx, 100*time.Millisecond)
	defer done()
	begun := time.Now()
	_, err := c.call(short, make([]byte, gatherFrom))
	if took := time.Since(begun); took > limit/4 {
		t.Errorf("a call with a deadline of 100ms returned after %v: %v", took, err)
	}
}

// A node answers requests and yet takes no more data. A call that it holds so returns soon after
// its deadline, and not before.
func TestNodeHoldsNoCall(t *testing.T) {
	s := &stalledStream{reset: make(chan struct{})}
	c := newSession(s, &Config{MaxFrame: 4 << 20}, new(sync.Pool))
	defer c.end(errors.New("the test is over"))
	c.probing.Store(true) // there is no connection to probe
	h := &Host{cfg: Config{FrameTimeout: time.Hour, PingTimeout: time.Hour}}
	h.nodes.Store(&nodeTable{byIndex: map[int]*link{1: {cur: c}}})
	begun := time.Now()
	ctx, cancel := context.WithDeadline(t.Context(), begun.Add(limit))
	defer cancel()
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		_, _ = c.call(ctx, []byte("x"))
	}()
	eventually(t, "a write", func() bool { return !c.out.idle() })
	if h.watchOnce(begun.Add(limit)); c.ended() {
		t.Error("the stream ended before the call's deadline")
	}
	if h.watchOnce(begun.Add(2 * limit)); !c.ended() {
		t.Fatal("the call is held")
	}
	<-returned
}

// pingStream is a stream from a node that sends pings.
type pingStream struct {
	network.Stream
	pings io.Reader
	end   func() // called after the last one
}

func (s *pingStream) Read(p []byte) (int, error) {
	n, err := s.pings.Read(p)
	if err != nil {
		s.end()
	}
	return n, err
}
func (s *pingStream) SetReadDeadline(time.Time) error { return nil }
func (s *pingStream) Reset() error                    { return nil }

// A node that sends pings and reads nothing makes few answers wait. One ping is answered also
// behind large requests, since a node that stops waits for that.
func TestPingsWithoutEnd(t *testing.T) {
	var pings []byte
	for id := range uint64(100 * maxPongs) {
		pings = (&frame{kind: kindPing, id: id}).appendTo(pings)
	}
	s := &pingStream{pings: bytes.NewReader(pings)}
	c := newSession(s, &Config{MaxFrame: 4 << 20}, new(sync.Pool)) // nobody writes what is queued
	c.out.add(&frame{kind: kindRequest, id: 1, body: make([]byte, 4*outboxLimit)}, background)
	before, after := c.out.buffered(), 0
	s.end = func() { after = c.out.buffered() }
	c.read()
	if n := (after - before) / minFrame; n < 1 || n > maxPongs {
		t.Errorf("%d answers to %d pings are queued", n, 100*maxPongs)
	}
}

// A member may be listed by name and by address with one port.
func TestListenOnNameAndAddress(t *testing.T) {
	for _, quic := range []bool{false, true} {
		a := freeAddr(t)
		addrs := []string{"/dns4/localhost" + a[len("/ip4/127.0.0.1"):], a}
		key := testKey(1)
		h, err := New(Config{Key: key, Listen: ListenAddrs(addrs), Self: 1, QUIC: quic, Nodes: []Peer{{Index: 1, Key: public(key), Addrs: addrs}}})
		if err != nil {
			t.Errorf("%v: %v", ListenAddrs(addrs), err)
			continue
		}
		h.Close()
	}
}

type stamp struct{ at time.Time }

func (s *stamp) Write(p []byte) (int, error) { s.at = time.Now(); return len(p), nil }

// In a process that computes on all processors, one request in ten seconds finds out that others
// take long to run. The next ones are written at once.
func TestWriterInBusyProcess(t *testing.T) {
	var stop atomic.Bool
	defer stop.Store(true)
	var started sync.WaitGroup
	for range 20 * runtime.GOMAXPROCS(0) {
		started.Add(1)
		go func() {
			started.Done()
			for !stop.Load() {
			}
		}()
	}
	started.Wait() // until then, a processor may have none of them
	w := new(stamp)
	o := newOutbox(w, new(sync.Pool), func(error) {})
	// The scheduler now and then resumes a goroutine that yields ahead of the waiting ones.
	for tries := 0; o.busy.IsZero(); tries++ {
		if tries == 20 {
			t.Fatal("no request has found out that the process is busy")
		}
		o.add(&frame{kind: kindRequest, id: 1}, callerOfAll)
	}
	if !o.busy.After(time.Now()) {
		t.Fatal("the finding has expired at once")
	}
	before, written := o.busy, w.at
	for id := range uint64(20) {
		o.add(&frame{kind: kindRequest, id: 2 + id}, callerOfAll)
	}
	if o.busy != before || !w.at.After(written) {
		t.Error("a request let others run again")
	}
}

// A node that reads and answers nothing keeps only so many requests, whose callers have given
// up, in this host's memory.
func TestAbandonedRequestsAreBounded(t *testing.T) {
	s := &stalledStream{reset: make(chan struct{})}
	c := newSession(s, &Config{MaxFrame: 4 << 20, FrameTimeout: time.Second}, new(sync.Pool))
	go c.out.run(c.done)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	req := make([]byte, 1<<20)
	for i := range 2 * maxAbandonedBytes / len(req) {
		if _, err := c.call(ctx, req); !errors.Is(err, context.Canceled) {
			if held := i * len(req); held < maxAbandonedBytes/2 || held > maxAbandonedBytes+len(req) {
				t.Errorf("the session ended after %d bytes: %v", held, err)
			}
			return
		}
	}
	t.Error("requests pile up without end")
}
