package bench

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/crypto/labelhash"
)

const (
	seedFile = "bench.json"
	addrFile = "bench.addr"

	labelIdentity = "tae-bench/v1/identity"
)

// shared is what the processes of a run share about the baselines. Everything in it is
// thrown away after the run.
type shared struct {
	N, T int
	Seed [32]byte
}

func newShared(dir string, p dprf.Params) (*shared, error) {
	s := &shared{N: p.N, T: p.T}
	_, _ = rand.Read(s.Seed[:])
	b, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	return s, os.WriteFile(filepath.Join(dir, seedFile), b, 0o600)
}

func loadShared(dir string) (*shared, error) {
	b, err := os.ReadFile(filepath.Join(dir, seedFile))
	if err != nil {
		return nil, err
	}
	s := new(shared)
	if err := json.Unmarshal(b, s); err != nil {
		return nil, fmt.Errorf("%s: %w", seedFile, err)
	}
	return s, nil
}

func (s *shared) params() dprf.Params { return dprf.Params{N: s.N, T: s.T} }

// identity is the key of a node's second listener, or with 0 of the client.
func (s *shared) identity(node int) ed25519.PrivateKey {
	seed := labelhash.New(labelIdentity).Fixed(s.Seed[:]).Byte(byte(node)).Sum()
	return ed25519.NewKeyFromSeed(seed[:])
}

func (s *shared) public(node int) ed25519.PublicKey {
	return s.identity(node).Public().(ed25519.PublicKey)
}

// addrs are where a node listens for the baselines.
type addrs struct{ P2P, TCP string }
