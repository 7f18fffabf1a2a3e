package p2p

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"go.uber.org/zap"

	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// Other requests have all workers, and all places in flight at both ends.
func TestQueryPassesFullQueues(t *testing.T) {
	narrow := func(cfg *Config) { cfg.Workers, cfg.MaxInFlight = 1, 4 }
	c := newCluster(t, 1, 1, func(ctx context.Context, _ Caller, req []byte) []byte {
		if !bytes.Equal(req, protocol.StatusRequest()) {
			<-ctx.Done()
		}
		return req
	}, narrow)
	node, cl := c.hosts[0], c.client(0, narrow)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range 10 {
		go func() { _, _ = cl.Call(ctx, 1, []byte("long")) }()
	}
	eventually(t, "the queue is full", func() bool { return node.unanswered.Load() == 4 && node.workers.Busy() == 1 })

	begun := time.Now()
	for range 10 {
		if _, err := cl.Call(within(t, limit), 1, protocol.StatusRequest()); err != nil {
			t.Fatal(err)
		}
	}
	queued := time.Since(begun)

	cancel()
	eventually(t, "the three abandoned waits are counted", func() bool { return node.Waited() > 2*queued.Seconds() })
}

// slowRelay returns the address of a relay to a node that holds up the second part of each connection's responses.
func slowRelay(t *testing.T, node Peer, delay time.Duration) string {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	relay := func(caller net.Conn) {
		defer caller.Close()
		to, err := manet.Dial(ma.StringCast(node.Addrs[0]))
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(to, caller)
			_ = to.Close()
		}()
		_, _ = io.CopyN(caller, to, 1)
		time.Sleep(delay)
		_, _ = io.Copy(caller, to)
	}
	go func() {
		for {
			caller, err := l.Accept()
			if err != nil {
				return
			}
			go relay(caller)
		}
	}()
	return fmt.Sprint("/ip4/127.0.0.1/tcp/", l.Addr().(*net.TCPAddr).Port)
}

// Every handshake takes longer than either side allows a silent one, as in a crowd.
func TestSlowHandshakeFinishes(t *testing.T) {
	testtier.Slow(t)
	const dial = 500 * time.Millisecond
	c := newCluster(t, 1, 1, echo, func(cfg *Config) { cfg.DialTimeout = dial })
	behind := c.nodes[0]
	behind.Addrs = []string{slowRelay(t, behind, dial*3/2)}
	cl := start(t, Config{Key: c.clients[0], Nodes: []Peer{behind}, DialTimeout: dial})
	eventually(t, "a call", func() bool {
		_, err := cl.Call(within(t, limit), 1, nil)
		return err == nil
	})
}

// A fakeConn is a stranger's connection, from which every Read returns a byte.
type fakeConn struct {
	manet.Conn
	remote ma.Multiaddr
	open   *atomic.Int64
}

func (c fakeConn) Read([]byte) (int, error)      { return 1, nil }
func (c fakeConn) RemoteMultiaddr() ma.Multiaddr { return c.remote }
func (c fakeConn) Close() error {
	c.open.Add(-1)
	return nil
}

type fakeListener struct {
	transport.GatedMaListener
	conn fakeConn
}

func (l fakeListener) Accept() (manet.Conn, network.ConnManagementScope, error) {
	l.conn.open.Add(1)
	return l.conn, new(network.NullScope), nil
}

func TestSlowStrangersGainNoPlaces(t *testing.T) {
	const places = 4
	for talks, wantOpen := range map[bool]int64{true: places, false: 0} {
		synctest.Test(t, func(t *testing.T) {
			u := &timedUpgrader{cfg: &Config{DialTimeout: 5 * time.Second}, gate: &gate{log: zap.NewNop(), unproven: newUnproven(places, 5*time.Second)}}
			var open atomic.Int64
			for port := range 30 {
				time.Sleep(300 * time.Millisecond)
				remote := ma.StringCast(fmt.Sprint("/ip4/192.0.2.1/tcp/", 1+port))
				if !u.gate.beginHandshake(remote) {
					continue
				}
				conn, scope, _ := timedListener{fakeListener{conn: fakeConn{remote: remote, open: &open}}, u}.Accept()
				defer scope.Done()
				if talks {
					_, _ = conn.Read(nil)
				}
				if open.Load() > places {
					t.Fatalf("one address has %d handshakes", open.Load())
				}
			}

			time.Sleep(6 * time.Second)
			if open.Load() != wantOpen {
				t.Errorf("%d handshakes outlast their first place, want %d", open.Load(), wantOpen)
			}
		})
	}
}

// A stalledUpgrader never finishes a handshake.
type stalledUpgrader struct {
	transport.Upgrader
	hears bool
}

func (u stalledUpgrader) Upgrade(ctx context.Context, _ transport.Transport, c manet.Conn, _ network.Direction, _ peer.ID, _ network.ConnManagementScope) (transport.CapableConn, error) {
	if u.hears {
		_, _ = c.Read(nil)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

// A client that waited longer for a silent node would be slower to find it again.
func TestOnlyRepeatedLiveHandshakeMayBeSlow(t *testing.T) {
	const usual, slow = 3500 * time.Millisecond, 20 * time.Second
	for hears, want := range map[bool][]time.Duration{true: {usual, slow, slow}, false: {usual, usual, usual}} {
		synctest.Test(t, func(t *testing.T) {
			var cfg Config
			withDefaults(&cfg)
			u := &timedUpgrader{Upgrader: stalledUpgrader{hears: hears}, cfg: &cfg}
			for attempt, want := range want {
				begun := time.Now()
				_, err := u.Upgrade(within(t, cfg.slowHandshake()), nil, fakeConn{}, network.DirOutbound, "n1", nil)
				if took := time.Since(begun); took != want || !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("hears=%v, attempt %d: after %v: %v", hears, attempt, took, err)
				}
			}
		})
	}
}
