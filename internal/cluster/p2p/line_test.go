package p2p

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
)

// A line relays TCP connections to a node. It can hold their data, which to both ends
// looks like a NAT that has forgotten them.
type line struct {
	node Peer // with the line's address

	mu      sync.Mutex
	changed sync.Cond
	dialled int // connections so far
	held    int // the data of so many first connections wait
}

func newLine(t *testing.T, node Peer) *line {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	target := "127.0.0.1:" + strings.TrimPrefix(node.Addrs[0], "/ip4/127.0.0.1/tcp/")
	node.Addrs = []string{fmt.Sprint("/ip4/127.0.0.1/tcp/", listener.Addr().(*net.TCPAddr).Port)}
	l := &line{node: node}
	l.changed.L = &l.mu
	t.Cleanup(func() {
		listener.Close()
		l.hold(0)
	})
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp4", target)
			if err != nil {
				near.Close()
				continue
			}
			l.mu.Lock()
			l.dialled++
			number := l.dialled
			l.mu.Unlock()
			go l.relay(number, near, far)
			go l.relay(number, far, near)
		}
	}()
	return l
}

func (l *line) relay(number int, from, to net.Conn) {
	defer to.Close()
	for b := make([]byte, 64<<10); ; {
		n, err := from.Read(b)
		l.mu.Lock()
		for number <= l.held {
			l.changed.Wait()
		}
		l.mu.Unlock()
		if _, failed := to.Write(b[:n]); err != nil || failed != nil {
			return
		}
	}
}

// hold stops the first n connections, without telling either end, and lets all others go on.
func (l *line) hold(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = n
	l.changed.Broadcast()
}

func (l *line) connections() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dialled
}
