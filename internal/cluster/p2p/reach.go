package p2p

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	ma "github.com/multiformats/go-multiaddr"
)

// A Reach is the result of Listening for one node.
type Reach struct {
	Listens bool
	Err     error // matches ErrConfig or ErrLookup
}

// Listening reports for each node whether a new connection to one of its addresses reaches a peer that
// presents its key before ctx ends. Unlike Identify, it asks for no proof. It expects a random key, so the
// handshake ends as soon as the peer has named its own, and the peer counts no visit by an unknown key.
func Listening(ctx context.Context, nodes []Peer) []Reach {
	cfg := Config{QUIC: true}
	withDefaults(&cfg)
	resolvers := make([]*resolver, len(nodes))
	for i := range resolvers {
		resolvers[i] = newResolver(ctx, &cfg, func() []*resolver { return resolvers })
	}

	results := make([]Reach, len(nodes))
	var group sync.WaitGroup
	for i, node := range nodes {
		group.Go(func() { results[i].Listens, results[i].Err = listens(ctx, &cfg, resolvers[i], node) })
	}
	group.Wait()
	return results
}

func listens(ctx context.Context, cfg *Config, names *resolver, node Peer) (bool, error) {
	random, _, _ := ed25519.GenerateKey(nil) // crypto/rand does not fail
	nobody, randomErr := peerID(random)
	want, keyErr := peerID(node.Key)
	parsed, addrErr := parseAddrs(node.Addrs, true)
	throwaway, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err := errors.Join(randomErr, keyErr, addrErr, err); err != nil {
		return false, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	g := &gate{log: cfg.Logger, nodes: map[peer.ID]Caller{nobody: {}}, unproven: newUnproven(perAddress, cfg.DialTimeout)}
	slices.SortStableFunc(parsed, func(a, b ma.Multiaddr) int { return len(families[a[0].Code()]) - len(families[b[0].Code()]) })
	for i := range parsed { // one at a time and names last, since a dial that fails awaits all its addresses
		st, err := newStack(throwaway, cfg, g)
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
