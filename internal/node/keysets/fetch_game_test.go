package keysets

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// showsCertificate is a network on which every node responds with this certificate.
type showsCertificate struct{ cert *protocol.Certificate }

func (s showsCertificate) Call(context.Context, int, []byte) ([]byte, error) {
	return protocol.KeysetsAnswer([]*protocol.Certificate{s.cert}), nil
}

// A repair accepts whatever keys match the certificate. So member 3 makes up a certificate for
// member 1, and signs it in place of another member. Member 1 does not repair from it. Control:
// every member has signed.
func TestGameRepairFromForgedCertificate(t *testing.T) {
	cert := &protocol.Certificate{Terms: protocol.Terms{Name: "k", Suite: protocol.SuiteTAE1, N: 3, T: 2, Modes: protocol.ModesOf(protocol.ModeSealed),
		Limits: protocol.Limits{MaxBatch: 128, ObjectsLog2: 36}, Version: 1, Epoch: 1, Attempt: 1}, Checks: make([][32]byte, 3)}
	var cluster config.Cluster
	keys := map[int]ed25519.PrivateKey{}
	for i := 1; i <= 3; i++ {
		keys[i] = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))
		public := [32]byte(keys[i].Public().(ed25519.PublicKey))
		cert.Members = append(cert.Members, public)
		cluster.Members = append(cluster.Members, config.Member{Name: fmt.Sprint("n", i), Key: public})
	}
	victim := fetcher{peer.NewRoster(&cluster, 1)}
	for signers, want := range map[[3]int]bool{{3, 2, 3}: false, {1, 3, 3}: false, {1, 2, 3}: true} {
		cert.Signatures = nil
		for _, signer := range signers {
			cert.Signatures = append(cert.Signatures, cert.Sign(keys[signer]))
		}
		shown, err := victim.askCertificates(t.Context(), showsCertificate{cert}, cert.Name, map[string]string{})
		if taken := len(shown) > 0; taken != want {
			t.Errorf("signed by %v: taken %v, want %v: %v", signers, taken, want, err)
		}
	}
}
