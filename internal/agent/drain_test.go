package agent

import (
	"net"
	"sync"
	"testing"
	"time"
)

func TestDrained(t *testing.T) {
	begun := time.Now()
	at := func(d time.Duration) *time.Time { return new(begun.Add(d)) }
	for name, c := range map[string]struct {
		idleSince []*time.Time // of each connection
		elapsed   time.Duration
		want      bool
	}{
		"no connection":                      {nil, 0, true},
		"long idle, within its second":       {[]*time.Time{at(-time.Minute)}, minIdle / 2, false},
		"long idle, after its second":        {[]*time.Time{at(-time.Minute)}, minIdle, true},
		"a request under way":                {[]*time.Time{at(-time.Minute), nil}, 5 * minIdle, false},
		"a late response, within its second": {[]*time.Time{at(3 * minIdle)}, 3*minIdle + minIdle/2, false},
		"a late response, after its second":  {[]*time.Time{at(3 * minIdle)}, 4 * minIdle, true},
	} {
		d := newDoor(nil, 4, true)
		for _, since := range c.idleSince {
			inside := new(caller)
			inside.idleSince.Store(since)
			d.inside = append(d.inside, inside)
		}
		if got := d.drained(begun, begun.Add(c.elapsed)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// The connection has left the socket's queue, so the next process would not get it.
func TestDrainServesAConnectionThatWaitsForAPlace(t *testing.T) {
	l, err := ListenLoopback("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	watched := &watchedListener{Listener: l, accepted: make(chan struct{}, 1), closed: make(chan struct{})}
	d := newDoor(watched, 0, true)
	visit(t, l.Addr())

	accepting := make(chan struct{})
	go func() {
		defer close(accepting)
		conn, err := d.Accept()
		if err != nil {
			t.Errorf("got %v, want the connection", err)
			return
		}
		conn.Close()
	}()
	<-watched.accepted
	d.drain(t.Context(), accepting)
}

// A watchedListener reports what a server does with it.
type watchedListener struct {
	net.Listener
	accepted, closed chan struct{}
	once             sync.Once
}

func (l *watchedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.accepted <- struct{}{}
	}
	return conn, err
}

func (l *watchedListener) Close() error {
	defer l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}
