package p2p

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/zap"
)

var errKeyType = errors.New("not an Ed25519 identity")

// peerID returns the libp2p identity of a raw key.
func peerID(key ed25519.PublicKey) (peer.ID, error) {
	if len(key) != ed25519.PublicKeySize {
		return "", errKeyType
	}
	pub, err := crypto.UnmarshalEd25519PublicKey(key)
	if err != nil {
		return "", err
	}
	return peer.IDFromPublicKey(pub)
}

// rawKey returns the Ed25519 key that an identity consists of.
func rawKey(id peer.ID) (key [32]byte, err error) {
	pub, err := id.ExtractPublicKey()
	if err != nil || pub.Type() != crypto.Ed25519 {
		return key, errKeyType
	}
	raw, err := pub.Raw()
	if err != nil || len(raw) != len(key) {
		return key, errKeyType
	}
	return [32]byte(raw), nil
}

// A gate admits connections of configured peers only. It implements libp2p's
// connection gater and is safe for concurrent use.
type gate struct {
	log      *zap.Logger
	maxConns int
	conns    func(peer.ID) int // open connections; set before the first one
	evict    func(peer.ID)     // closes the silent ones; set likewise
	evicting sync.Map          // has the peers for which evict runs
	unproven *unproven
	proven   func(ma.Multiaddr) // if set, it is told where a configured peer has proven its identity

	mu      sync.RWMutex
	nodes   map[peer.ID]Caller
	clients map[peer.ID]Caller

	unknownKeys atomic.Uint64
	overLimit   atomic.Uint64 // connections that maxConns has refused

	logMu    sync.Mutex
	lastLog  time.Time
	unlogged int
}

// caller returns who a peer is, if it is configured.
func (g *gate) caller(id peer.ID) (Caller, bool) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if c, ok := g.nodes[id]; ok {
		return c, true
	}
	c, ok := g.clients[id]
	return c, ok
}

// setClients replaces the clients and returns those that may no longer connect.
func (g *gate) setClients(keys []ed25519.PublicKey) (removed []peer.ID, err error) {
	clients := make(map[peer.ID]Caller, len(keys))
	for _, key := range keys {
		id, err := peerID(key)
		if err != nil {
			return nil, fmt.Errorf("%w: client key: %w", ErrConfig, err)
		}
		clients[id] = Caller{Key: [32]byte(key)}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for id := range g.clients {
		if _, ok := clients[id]; !ok {
			removed = append(removed, id)
		}
	}
	g.clients = clients
	return removed, nil
}

// SetClients replaces the set of clients that may connect, and ends the
// connections of those that no longer may. On an error nothing changes.
func (h *Host) SetClients(keys []ed25519.PublicKey) error {
	removed, err := h.gate.setClients(keys)
	h.disconnect(removed)
	return err
}

// UnknownKeys returns how many connections were refused because their key is not configured.
func (h *Host) UnknownKeys() uint64 { return h.gate.unknownKeys.Load() }

// setNodes replaces the nodes and returns the previous ones.
func (g *gate) setNodes(targets []*target) (previous []peer.ID) {
	nodes := make(map[peer.ID]Caller, len(targets))
	for _, t := range targets {
		nodes[t.id] = Caller{Key: [32]byte(t.Key), Node: t.Index}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	previous = slices.Collect(maps.Keys(g.nodes))
	g.nodes = nodes
	return previous
}

// disconnect ends the connections of those peers that are no longer configured.
func (h *Host) disconnect(peers []peer.ID) {
	for _, id := range peers {
		if _, still := h.gate.caller(id); !still {
			_ = h.swarm.ClosePeer(id)
		}
	}
}

// InterceptPeerDial allows dialling nodes only.
func (g *gate) InterceptPeerDial(id peer.ID) bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	_, ok := g.nodes[id]
	return ok
}

// InterceptAddrDial allows every address: only configured ones are ever known.
func (g *gate) InterceptAddrDial(id peer.ID, _ ma.Multiaddr) bool { return g.InterceptPeerDial(id) }

// InterceptAccept accepts connections from every address, since only the identity
// matters. But it bounds how many unfinished handshakes one address may have.
func (g *gate) InterceptAccept(conn network.ConnMultiaddrs) bool {
	if isQUIC(conn.RemoteMultiaddr()) {
		return true // its handshake is over, and quicAdmission has counted it
	}
	return g.beginHandshake(conn.RemoteMultiaddr())
}

func (g *gate) beginHandshake(remote ma.Multiaddr) bool {
	if !g.unproven.begin(remote, time.Now()) {
		g.refused("too many unfinished handshakes from one address", "", remote)
		return false
	}
	return true
}

// InterceptSecured admits an authenticated connection of a configured peer.
func (g *gate) InterceptSecured(dir network.Direction, id peer.ID, conn network.ConnMultiaddrs) bool {
	if _, ok := g.caller(id); !ok {
		g.unknownKeys.Add(1)
		g.refused("identity is not configured", id, conn.RemoteMultiaddr())
		return false
	}
	if g.proven != nil {
		g.proven(conn.RemoteMultiaddr())
	}
	if dir == network.DirInbound && g.conns(id) >= g.maxConns {
		// The peer has proven its identity. Counting this as a failed handshake would let
		// its excess replicas lock out other clients behind the same address.
		g.unproven.succeed(conn.RemoteMultiaddr())
		if !g.makeRoom(id, conn.RemoteMultiaddr()) {
			g.overLimit.Add(1)
			g.refused("too many connections of one peer; raise limits.connections", id, conn.RemoteMultiaddr())
			return false
		}
	}
	return true
}

// makeRoom evicts a peer's silent connections, and reports whether it is below its limit then.
// Only one connection of a peer waits for that, since it takes the place of a handshake.
func (g *gate) makeRoom(id peer.ID, remote ma.Multiaddr) bool {
	if _, running := g.evicting.LoadOrStore(id, true); running {
		return false
	}
	evict := func() {
		defer g.evicting.Delete(id)
		g.evict(id)
	}
	if isQUIC(remote) {
		go evict() // libp2p admits QUIC connections one by one, so all others would wait too
		return false
	}
	evict()
	return g.conns(id) < g.maxConns
}

// InterceptUpgraded repeats the identity check, which SetClients may have changed.
func (g *gate) InterceptUpgraded(conn network.Conn) (bool, control.DisconnectReason) {
	_, ok := g.caller(conn.RemotePeer())
	if ok {
		g.unproven.succeed(conn.RemoteMultiaddr())
	}
	return ok, 0
}

// refused logs a refusal, at most once a second, since anybody can cause refusals. id is
// empty if the peer has shown no identity.
func (g *gate) refused(why string, id peer.ID, addr ma.Multiaddr) {
	g.logMu.Lock()
	defer g.logMu.Unlock()
	if time.Since(g.lastLog) < time.Second {
		g.unlogged++
		return
	}
	g.log.Warn("connection refused: "+why, zap.String("identity", identity(id)),
		zap.Stringer("addr", addr), zap.Int("not_logged", g.unlogged))
	g.lastLog, g.unlogged = time.Now(), 0
}
