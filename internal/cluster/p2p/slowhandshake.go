package p2p

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// When many clients connect at once, their handshakes share the processors. Under one fixed time limit, they
// would all fail together shortly before their end, and all begin again. So a TCP handshake whose peer has
// sent something may take longer. One with a silent peer may not, so that a dead node is noticed as quickly,
// and is dialled again as soon.

// slowHandshake is the time limit of such a handshake. libp2p enforces it, and this file the shorter limits.
func (c *Config) slowHandshake() time.Duration { return 4 * c.DialTimeout }

// A hearingConn records whether its peer has sent anything.
type hearingConn struct {
	manet.Conn
	heard atomic.Bool
}

func (c *hearingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.heard.Load() {
		c.heard.Store(true)
	}
	return n, err
}

// A timedUpgrader limits the time of TCP handshakes in both directions.
type timedUpgrader struct {
	transport.Upgrader
	cfg    *Config
	gate   *gate
	failed sync.Map // has the peers with which the latest outbound handshake failed
}

// Upgrade makes an outbound handshake. Only a repeated one may be slow, since a first one may have been cut
// off by the very failure from which the node is about to return.
func (u *timedUpgrader) Upgrade(ctx context.Context, t transport.Transport, c manet.Conn, dir network.Direction, p peer.ID, scope network.ConnManagementScope) (transport.CapableConn, error) {
	_, repeated := u.failed.Load(p)
	conn := &hearingConn{Conn: c}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(u.cfg.addressTimeout(), func() {
		if !repeated || !conn.heard.Load() {
			cancel(errHandshakeTimeout)
		}
	})
	defer timer.Stop()

	upgraded, err := u.Upgrader.Upgrade(ctx, t, conn, dir, p, scope)
	if err == nil {
		u.failed.Delete(p)
		return upgraded, nil
	}
	u.failed.Store(p, true)
	if context.Cause(ctx) == errHandshakeTimeout {
		return nil, errHandshakeTimeout
	}
	return nil, err
}

var errHandshakeTimeout = fmt.Errorf("failed to negotiate security protocol: %w", context.DeadlineExceeded)

// UpgradeGatedMaListener returns a listener that makes the inbound handshakes.
func (u *timedUpgrader) UpgradeGatedMaListener(t transport.Transport, l transport.GatedMaListener) transport.Listener {
	return u.Upgrader.UpgradeGatedMaListener(t, timedListener{l, u})
}

type timedListener struct {
	transport.GatedMaListener
	upgrader *timedUpgrader
}

func (l timedListener) Accept() (manet.Conn, network.ConnManagementScope, error) {
	c, scope, err := l.GatedMaListener.Accept()
	if err != nil {
		return nil, nil, err
	}
	h := &inboundHandshake{ConnManagementScope: scope, upgrader: l.upgrader, conn: &hearingConn{Conn: c}}
	time.AfterFunc(l.upgrader.cfg.DialTimeout, h.expire)
	return h.conn, h, nil
}

// An inboundHandshake learns of its end through the connection's scope. libp2p calls SetPeer once the gate has
// admitted the peer's key, and Done after any failure.
type inboundHandshake struct {
	network.ConnManagementScope
	upgrader *timedUpgrader
	conn     *hearingConn
	ended    atomic.Bool
}

func (h *inboundHandshake) SetPeer(p peer.ID) error {
	h.ended.Store(true)
	return h.ConnManagementScope.SetPeer(p)
}

func (h *inboundHandshake) Done() {
	h.ended.Store(true)
	h.ConnManagementScope.Done()
}

// expire runs when the handshake's place among those of its address has expired. To go on, it must take a
// new one, as a new connection would. So strangers gain no places by being slow.
func (h *inboundHandshake) expire() {
	switch {
	case h.ended.Load():
	case h.conn.heard.Load() && h.upgrader.gate.beginHandshake(h.conn.RemoteMultiaddr()):
		time.AfterFunc(h.upgrader.cfg.DialTimeout, h.expire)
	default:
		_ = h.conn.Close()
	}
}

// A timedTransport limits the dials of a transport that has no upgrader.
type timedTransport struct {
	transport.Transport
	limit time.Duration
}

func (t timedTransport) Dial(ctx context.Context, addr ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	ctx, cancel := context.WithTimeout(ctx, t.limit)
	defer cancel()
	return t.Transport.Dial(ctx, addr, p)
}
