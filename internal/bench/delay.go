package bench

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A tripClock is a logical clock of the client's end of all links. A request is stamped with
// the clock plus one, a response with the latest request on its connection, and delivering the
// response advances the clock to its stamp. So the clock counts the longest chain of round
// trips, however long the processes take in between.
type tripClock struct{ atomic.Int64 }

func (c *tripClock) advance(to int64) {
	for now := c.Load(); now < to && !c.CompareAndSwap(now, to); now = c.Load() {
	}
}

// count returns the longest chain of round trips during f.
func (c *tripClock) count(f func() error) (int, error) {
	begin := c.Add(1 << 32) // beyond the stamps of data that are still under way
	err := f()
	return int(c.Load() - begin), err
}

// A delayedLink is a TCP proxy on loopback that delays both directions.
type delayedLink struct {
	listener net.Listener
	target   string
	clock    *tripClock

	rtt         atomic.Int64 // a time.Duration
	silentUntil atomic.Int64 // in Unix nanoseconds; data wait, as TCP would retransmit them
	mapping     atomic.Int64 // connections of an earlier one lose their data, and neither end is told
}

// newDelayedLink forwards connections to target until ctx ends.
func newDelayedLink(ctx context.Context, target string, rtt time.Duration, clock *tripClock) (*delayedLink, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	l := &delayedLink{listener: listener, target: target, clock: clock}
	l.rtt.Store(int64(rtt))
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go l.serve(ctx, conn)
		}
	}()
	return l, nil
}

func (l *delayedLink) oneWay() time.Duration { return time.Duration(l.rtt.Load() / 2) }

// await returns when data that are due at the given time arrive.
func (l *delayedLink) await(due time.Time) {
	time.Sleep(time.Until(due))
	time.Sleep(time.Until(time.Unix(0, l.silentUntil.Load())))
}

func (l *delayedLink) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	mapping, handshake := l.mapping.Load(), l.clock.Load()+1
	l.await(time.Now().Add(2 * l.oneWay()))
	l.clock.advance(handshake)
	node, err := new(net.Dialer).DialContext(ctx, "tcp", l.target)
	if err != nil {
		return
	}
	defer node.Close()
	defer context.AfterFunc(ctx, func() { _, _ = client.Close(), node.Close() })()

	// The node learns of the connection from the handshake's last packet, which counts as a request.
	var received tripClock
	received.Store(handshake + 1)
	var both sync.WaitGroup
	both.Go(func() { l.carry(node, client, mapping, func() int64 { return l.clock.Load() + 1 }, &received) })
	time.Sleep(l.oneWay())
	l.carry(client, node, mapping, received.Load, l.clock)
	both.Wait()
}

// carry copies one direction of a connection until src ends.
func (l *delayedLink) carry(dst, src net.Conn, mapping int64, stamp func() int64, receiver *tripClock) {
	type segment struct {
		data  []byte
		due   time.Time
		stamp int64
	}
	wire := make(chan segment, 1024)
	go func() {
		defer close(wire)
		for buf := make([]byte, 64<<10); ; {
			n, err := src.Read(buf)
			wire <- segment{bytes.Clone(buf[:n]), time.Now().Add(l.oneWay()), stamp()}
			if err != nil {
				return
			}
		}
	}()
	for s := range wire {
		if l.await(s.due); l.mapping.Load() == mapping && len(s.data) > 0 {
			receiver.advance(s.stamp)
			_, _ = dst.Write(s.data) // a failure also ends the other direction, which tells src
		}
	}
	if l.mapping.Load() == mapping {
		_ = dst.(*net.TCPConn).CloseWrite()
	}
}
