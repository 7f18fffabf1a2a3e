package archives_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/archives"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// Both clients may decrypt; recalls name only reader.
var reader, other = protocol.Caller{Key: protocol.ClientKey{1}}, protocol.Caller{Key: protocol.ClientKey{2}}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A restored is the node of the frozen backup directory. It serves epoch 2 of keyset "default", and has
// destroyed epoch 1.
type restored struct {
	*node.Node
	backups *archives.Backups
	keyset  protocol.KeysetID
	order   admin.RecallOrder // of epoch 1
}

func restore(t *testing.T) *restored {
	text, err := os.ReadFile("../backupdir/testdata/v1.key")
	must(t, err)
	identities, err := age.ParseIdentities(bytes.NewReader(text))
	must(t, err)
	from, err := backupdir.Open(os.DirFS("../backupdir/testdata/v1"), identities, nil)
	must(t, err)
	sealer, err := store.NewSealer(disk.NewSim(), secret.New([]byte("passphrase")), store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1})
	must(t, err)
	must(t, from.Install(sealer))

	r := &restored{keyset: from.Keysets[0].ID, order: admin.RecallOrder{Clients: []string{"reader"}, For: time.Hour}}
	cfg := node.Config{
		Key:     ed25519.NewKeyFromSeed(from.Node.Seed.Expose()),
		Sealer:  sealer,
		Cluster: &config.Cluster{Clients: map[string]config.PublicKey{"reader": {1}, "other": {2}}},
		Policy: &config.Policy{Clients: map[string]map[string]config.PolicyRights{
			"reader": {"default": {Decrypt: true}}, "other": {"default": {Decrypt: true}},
		}},
	}
	must(t, from.Epoch(keygen.ID{Keyset: r.keyset, Epoch: 1, Attempt: 1}, func(e *backupdir.Epoch, plain secret.Bytes) error {
		r.order.File = secret.Copy(plain.Expose())
		cfg.Self = e.Attempt.Terms().Position(e.Signer)
		for i, key := range e.Attempt.Terms().Members {
			cfg.Cluster.Members = append(cfg.Cluster.Members, config.Member{Index: i + 1, Name: fmt.Sprint("n", i+1), Key: key})
		}
		return nil
	}))
	r.Node, err = node.New(cfg)
	must(t, err)
	r.backups = node.ControlOf(r.Node).Backups
	return r
}

// request returns a request on objects that is well-formed as far as GlanceAt reads.
func (r *restored) request(t *testing.T, op protocol.Op, epoch uint16) []byte {
	t.Helper()
	req := slices.Concat([]byte{1, byte(op), byte(protocol.SuiteTAE1), byte(protocol.ModeSealed), 0}, r.keyset[:])
	req = binary.BigEndian.AppendUint16(req, epoch)
	req = append(req, 0, 1, 0, 0, 0, 0, 2, 1, 2) // attempt, generation and quorum
	switch op {
	case protocol.OpEncrypt:
		req = slices.Concat(req, []byte{3}, make([]byte, 4*32), []byte{0, 1}, make([]byte, 32))
	case protocol.OpRotate:
		req = append(req, 0, 2, 0, 1, 0, 1) // the new epoch and attempt, and the number of items
	default:
		req = append(req, 0, 1)
	}
	if _, ok := protocol.GlanceAt(req); !ok {
		t.Fatalf("the request to %v is malformed", op)
	}
	return req
}

func (r *restored) hasFirstEpoch(from protocol.Caller, req []byte) bool {
	return r.backups.Server(from, req).Keyset(r.keyset).Epochs[1] != nil
}

func TestWhichRequestsGetRecalledKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := restore(t)
		decrypt := r.request(t, protocol.OpDecrypt, 1)
		if r.hasFirstEpoch(reader, decrypt) {
			t.Fatal("the epoch is served before its recall")
		}
		_, err := r.backups.Recall(t.Context(), r.order)
		must(t, err)
		for name, c := range map[string]struct {
			from protocol.Caller
			req  []byte
			want bool
		}{
			"decrypt":                    {reader, decrypt, true},
			"open":                       {reader, r.request(t, protocol.OpOpen, 1), true},
			"rotate":                     {reader, r.request(t, protocol.OpRotate, 1), true},
			"encrypt":                    {reader, r.request(t, protocol.OpEncrypt, 1), false},
			"the active epoch":           {reader, r.request(t, protocol.OpDecrypt, 2), false},
			"malformed":                  {reader, decrypt[:len(decrypt)-1], false},
			"certificates":               {reader, protocol.KeysetsRequest("default", 1), false},
			"another client":             {other, decrypt, false},
			"a node with a client's key": {protocol.Caller{Key: reader.Key, Node: 2}, decrypt, false},
		} {
			if got := r.hasFirstEpoch(c.from, c.req); got != c.want {
				t.Errorf("%s: got the recalled epoch: %v, want %v", name, got, c.want)
			}
		}
		must(t, r.backups.CancelRecall("default", 1))
		if r.hasFirstEpoch(reader, decrypt) {
			t.Error("the epoch is served after its recall was cancelled")
		}
	})
}

func TestRecalledCertificateIsShownToNamedClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := restore(t)
		_, err := r.backups.Recall(t.Context(), r.order)
		must(t, err)
		req := protocol.KeysetsRequest("default", 1)
		certs, err := protocol.ParseKeysetsAnswer(r.Handle(t.Context(), reader, req))
		if err != nil || len(certs) != 1 || certs[0].Epoch != 1 {
			t.Errorf("got %d certificates and %v, want that of epoch 1", len(certs), err)
		}
		if got := protocol.Code(r.Handle(t.Context(), other, req)[1]); got != protocol.CodeUnknownEpoch {
			t.Errorf("another client got %v, want %v", got, protocol.CodeUnknownEpoch)
		}
	})
}

func TestRefusedOrderRecallsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := restore(t)
		altered := slices.Clone(r.order.File.Expose())
		altered[len(altered)/2] ^= 1
		for want, change := range map[string]func(*admin.RecallOrder){
			"--for":           func(o *admin.RecallOrder) { o.For = 91 * 24 * time.Hour },
			"name the client": func(o *admin.RecallOrder) { o.Clients = nil },
			"has no client":   func(o *admin.RecallOrder) { o.Clients = []string{"reader", "stranger"} },
			"signature":       func(o *admin.RecallOrder) { o.File = secret.New(altered) },
		} {
			order := r.order
			change(&order)
			if _, err := r.backups.Recall(t.Context(), order); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
			if r.backups.Recalling(r.keyset) {
				t.Fatalf("%s: the epoch is recalled", want)
			}
		}
	})
}
