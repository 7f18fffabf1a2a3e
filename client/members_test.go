package client

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"testing"

	"github.com/tae/tae/protocol"
)

// agreeingNodes serve every request.
type agreeingNodes struct{}

func (agreeingNodes) Call(context.Context, int, []byte) ([]byte, error) {
	return []byte{1, byte(protocol.CodeOK)}, nil
}

// A client never goes back from an epoch under which a quorum has served it. This pins the operations
// whose responses count toward that quorum.
func TestPinnedOperationsThatServeEpoch(t *testing.T) {
	key := func(seed byte) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, 32)) }
	members := WithMembers(
		Member{Name: "n1", Key: [32]byte(key(1).Public().(ed25519.PublicKey))},
		Member{Name: "n2", Key: [32]byte(key(2).Public().(ed25519.PublicKey))},
	)
	c, err := Open(t.Context(), members, WithIdentity(key(3)), WithTransport(agreeingNodes{}))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	cert := new(protocol.Certificate)
	cert.T = 2

	for op := range 256 {
		g := &memberGroup{c: c, cert: cert, places: []int{1, 2}}
		if _, err := g.Call(t.Context(), 1, []byte{1, byte(op)}); err != nil {
			t.Fatal(err)
		}

		unassigned := op == 30 || op >= 42 && op <= 46 || op >= 50 // which no client sends
		want := op < 16 || unassigned
		if got := g.served.Load() != 0; got != want {
			t.Errorf("operation %d counts: got %v, want %v", op, got, want)
		}
	}
}
