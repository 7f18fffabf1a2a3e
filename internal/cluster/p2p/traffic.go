package p2p

import (
	"context"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	manet "github.com/multiformats/go-multiaddr/net"
)

// A Traffic counts the bytes on the TCP connections that a host has dialled: frames
// with everything that multiplexing and encryption add, without the headers of TCP and
// IP. Safe for concurrent use.
type Traffic struct{ Sent, Received atomic.Int64 }

// countingUpgrader counts the bytes of the connections that it secures.
type countingUpgrader struct {
	transport.Upgrader
	t *Traffic
}

func (u countingUpgrader) Upgrade(ctx context.Context, t transport.Transport, c manet.Conn, dir network.Direction, p peer.ID, scope network.ConnManagementScope) (transport.CapableConn, error) {
	return u.Upgrader.Upgrade(ctx, t, countingConn{c, u.t}, dir, p, scope)
}

type countingConn struct {
	manet.Conn
	t *Traffic
}

func (c countingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.t.Received.Add(int64(n))
	return n, err
}

func (c countingConn) Write(b []byte) (int, error) {
	c.t.Sent.Add(int64(len(b))) // before the write: the answer may arrive before Write returns
	n, err := c.Conn.Write(b)
	c.t.Sent.Add(int64(n - len(b)))
	return n, err
}
