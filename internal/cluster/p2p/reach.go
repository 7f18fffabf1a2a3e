package p2p

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	ma "github.com/multiformats/go-multiaddr"
)

// Listens reports whether a new connection to one of addrs reaches a peer that presents key before
// ctx ends. Unlike Identify, it asks for no proof. It expects a random key, so the handshake ends
// as soon as the peer has named its own, and the peer counts no visit by an unknown key.
// Errors match ErrConfig or ErrLookup.
func Listens(ctx context.Context, key [32]byte, addrs []string) (bool, error) {
	random, _, _ := ed25519.GenerateKey(nil) // crypto/rand does not fail
	nobody, randomErr := peerID(random)
	want, keyErr := peerID(key[:])
	parsed, addrErr := parseAddrs(addrs, true)
	throwaway, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err := errors.Join(randomErr, keyErr, addrErr, err); err != nil {
		return false, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	cfg := Config{QUIC: true}
	withDefaults(&cfg)
	g := &gate{log: cfg.Logger, nodes: map[peer.ID]Caller{nobody: {}}, unproven: newUnproven(perAddress, cfg.DialTimeout)}
	names := newResolver(ctx, &cfg)
	slices.SortStableFunc(parsed, func(a, b ma.Multiaddr) int { return len(families[a[0].Code()]) - len(families[b[0].Code()]) })
	for i := range parsed { // one at a time and names last, since a dial that fails awaits all its addresses
		st, err := newStack(throwaway, &cfg, g)
		if err != nil {
			return false, fmt.Errorf("p2p: %w", err)
		}
		_, err = names.dial(ctx, st.swarm, nobody, parsed[i:i+1])
		st.close()
		if mismatch, ok := errors.AsType[sec.ErrPeerIDMismatch](err); ok && mismatch.Actual == want {
			return true, nil
		}
	}
	_, _, err = names.resolve(parsed)
	return false, err
}
