package p2p

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// Identify returns the one of addrs at which a peer proves, before ctx ends, that it has the
// private key of key. It returns "" if there is none. It dials with a throwaway key, so the
// peer refuses the connection after the handshake, and receives no request.
func Identify(ctx context.Context, key [32]byte, addrs []string) (addr string, err error) {
	id, err := peerID(key[:])
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrConfig, err)
	}
	parsed, err := parseAddrs(addrs, true)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrConfig, err)
	}
	throwaway, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return "", err
	}
	cfg := Config{QUIC: true}
	withDefaults(&cfg)
	// The refusal may make the dial fail, so the result is taken from the handshake.
	proofs := make(chan ma.Multiaddr, 1)
	g := &gate{log: cfg.Logger, nodes: map[peer.ID]Caller{id: {Key: key}}, unproven: newUnproven(perAddress, cfg.DialTimeout)}
	g.proven = func(at ma.Multiaddr) {
		select {
		case proofs <- at:
		default:
		}
	}
	st, err := newStack(throwaway, &cfg, g)
	if err != nil {
		return "", fmt.Errorf("p2p: %w", err)
	}
	defer st.close()
	_, _ = newResolver(ctx, &cfg, nil).dial(ctx, st.swarm, id, parsed)
	select {
	case at := <-proofs:
		return at.String(), nil
	default:
		return "", nil
	}
}
