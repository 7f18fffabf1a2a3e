//go:build system

package retirement

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/description"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backup"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/sig"
)

// makeUpEpoch returns a tae1 certificate that the signers have made among themselves, and the
// epoch file of the last one.
func (c *retiring) makeUpEpoch(terms protocol.Terms, signers ...ed25519.PrivateKey) (*protocol.Certificate, secret.Bytes) {
	cert := &protocol.Certificate{Terms: terms}
	cert.Members = nil
	for _, key := range signers {
		cert.Members = append(cert.Members, [32]byte(key[ed25519.SeedSize:]))
	}
	layout, session := cert.Layout(), cert.Session()
	var held []secret.Bytes
	for number := range cert.Params().Keys() {
		key := secret.New(bytes.Repeat([]byte{byte(number + 1)}, len(c.share(1))))
		cert.Checks = append(cert.Checks, session.KeyCheck(layout.Set(number), key))
		if layout.Set(number).Has(len(signers)) {
			held = append(held, key)
		}
	}
	for _, key := range signers {
		cert.Signatures = append(cert.Signatures, cert.Sign(key))
	}
	last := signers[len(signers)-1]
	a, err := keygen.NewRepaired(cert, held, last)
	c.must(err)
	state := a.Marshal()
	const label = "tae/v1/backup-file"
	signed := slices.Concat([]byte("TAEG\x01\x03"), []byte(last[ed25519.SeedSize:]), make([]byte, 8), backup.EntryHead(state, store.IndexEntry{}), state.Expose())
	signature := sig.Sign(last, label, labelhash.New(label).Var(signed).Sum())
	return cert, secret.New(append(signed, signature[:]...))
}

// The thief of the replaced n3 makes up epoch 1 with two strangers, and puts its file in n3's
// backups. n4 is told to recall it, and the Byzantine n1 sends the same description. They win if
// the client uses it. In the control, the operator vouches for the strangers.
func TestGameRecallAmongStrangers(t *testing.T) {
	archiveGame(t, func(c *retiring, control bool) bool {
		terms := c.CertificateAt(c.t, 1, "default").Terms
		terms.Epoch = 1
		c.eraseEverywhere()
		c.changeMembers()
		_, a, _ := ed25519.GenerateKey(nil)
		_, b, _ := ed25519.GenerateKey(nil)
		made, file := c.makeUpEpoch(terms, a, b, c.Nodes[3].Key)
		order := admin.RecallOrder{File: file, Clients: []string{"app"}, For: time.Hour, Predecessor: c.Config.Members[2].Key.String()}
		if control {
			order.Former = []string{config.PublicKey(made.Members[0]).String(), config.PublicKey(made.Members[1]).String()}
		}
		if _, err := c.backupsOf(4).Recall(c.t.Context(), order); !control {
			c.wantRefusal(err, "--former-member")
		}
		described := description.Of(made, &c.CertificateAt(c.t, 1, "default").Terms)
		lie := (&protocol.Refusal{Code: protocol.CodeUnknownEpoch, Certificate: description.Encode(described)}).Append(nil)
		var used atomic.Bool
		for _, i := range c.all {
			n := c.Node(i)
			c.Network.Restart(i, func(ctx context.Context, from netsim.Caller, req []byte) []byte {
				if protocol.RequestOp(req) == protocol.OpDecrypt {
					used.Store(true)
				}
				if i == 1 && bytes.Equal(req, protocol.KeysetsRequest("default", 1)) {
					return bytes.Clone(lie)
				}
				return n.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
			})
		}
		if c.Opens(c.t, c.object) {
			c.t.Error("the object opened")
		}
		return used.Load()
	})
}
