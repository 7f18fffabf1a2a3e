package keysets

import (
	"crypto/ed25519"
	"fmt"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// Members show the replacements of all keysets, one member after the other.
func TestHoldersOfManyReplacements(t *testing.T) {
	cluster := &config.Cluster{}
	var keys []ed25519.PrivateKey
	for i := range 4 {
		keys = append(keys, ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%032d", i)))
		cluster.Members = append(cluster.Members, config.Member{Index: i + 1, Name: fmt.Sprint("n", i+1), Key: config.PublicKey(keys[i][32:])})
	}
	members := cluster.MemberKeys()
	replacement := func(id byte) *protocol.Certificate {
		base := &protocol.Certificate{Terms: protocol.Terms{Keyset: protocol.KeysetID{id, 1}, Name: "k", Suite: protocol.SuiteTAE1, N: 3, T: 2, Members: members[:3],
			Modes: protocol.ModesOf(protocol.ModeSealed), Limits: protocol.Limits{MaxBatch: 128, ObjectsLog2: 36}, Version: 1, Epoch: 1, Attempt: 1}}
		base.Checks = make([][32]byte, base.Params().Keys())
		terms, r, err := protocol.NewReplacement([]*protocol.Certificate{base}, 3, members[3], 2)
		if err != nil {
			t.Fatal(err)
		}
		cert, err := base.Replace(terms, r)
		if err != nil {
			t.Fatal(err)
		}
		for _, i := range []int{0, 1, 3} {
			cert.Signatures = append(cert.Signatures, cert.Sign(keys[i]))
		}
		return cert
	}
	cfg := Config{Roster: peer.NewRoster(cluster, 3)}
	g := newGossip(cfg, newTable(cfg))
	if g.mayTake(replacement(200), []int{1, 2}) || len(g.holders) > 0 {
		t.Error("the holders of an unknown keyset are recorded")
	}
	var certs []*protocol.Certificate
	for id := range byte(101) {
		g.table.byKeyset[protocol.KeysetID{id, 1}] = map[keygen.ID]*ceremony{}
	}
	for id := range byte(70) {
		certs = append(certs, replacement(id))
	}
	for place := 1; place <= 2; place++ {
		for i, cert := range certs {
			if got := g.mayTake(cert, []int{place}); got != (place == 2) {
				t.Fatalf("keyset %d with %d holders: %v", i, place, got)
			}
		}
	}

	genuine, forged := replacement(100), replacement(100)
	forged.Signatures[0][0] ^= 1
	if g.mayTake(forged, []int{1, 2}) || g.mayTake(genuine, []int{4}) {
		t.Error("the holders of a certificate with an invalid signature count")
	}
}
