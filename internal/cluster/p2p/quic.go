package p2p

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/quic-go/quic-go"
)

const (
	// quicHandshakeTimeout is that of quic-go, which libp2p does not let us set.
	quicHandshakeTimeout = 10 * time.Second
	// maxUnverified is the number of unfinished handshakes from which a caller must first prove its
	// address, at the cost of a round trip. Forged UDP packets could otherwise take all places.
	maxUnverified = 64
)

var errTooManyHandshakes = errors.New("too many unfinished handshakes")

func isQUIC(addr ma.Multiaddr) bool {
	_, err := addr.ValueForProtocol(ma.P_QUIC_V1)
	return err == nil
}

// quicAdmission applies the bounds on handshakes when one begins. By itself, libp2p asks the gate
// and the resource manager only after a QUIC handshake has succeeded.
type quicAdmission struct {
	gate      *gate
	resources network.ResourceManager
}

func (a quicAdmission) mustVerify(net.Addr) bool { return a.gate.unproven.total() >= maxUnverified }

func (a quicAdmission) admit(ctx context.Context, client *quic.ClientInfo) (context.Context, error) {
	remote, err := quicreuse.ToQuicMultiaddr(client.RemoteAddr, quic.Version1)
	if err != nil {
		return ctx, err
	}
	if !a.gate.beginHandshake(remote) {
		return ctx, errTooManyHandshakes
	}
	scope, err := a.resources.OpenConnection(network.DirInbound, false, remote)
	if err != nil {
		return ctx, err
	}
	context.AfterFunc(ctx, scope.Done)
	return network.WithConnManagementScope(ctx, scope), nil
}
