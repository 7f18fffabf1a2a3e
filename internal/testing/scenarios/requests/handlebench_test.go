//go:build system

package requests

import (
	"fmt"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/base/bufpool"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// BenchmarkHandle measures a node's work on one request, without a transport: at 2 of 4, with required
// full checks and an audit log.
func BenchmarkHandle(b *testing.B) {
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	c := scenarios.NewCluster(b, 4, 2, withFullChecks("*"), taetest.WithFullChecks(), taetest.WithAudit(b.TempDir()))
	n, app := c.Node(1), protocol.Caller{Key: protocol.ClientKey(c.Config.Clients["app"])}
	certs, err := protocol.ParseKeysetsAnswer(n.Handle(b.Context(), app, protocol.KeysetsRequest("default", 0)))
	must(err)
	measure := func(op string, items int, req []byte) {
		b.Run(fmt.Sprintf("%s/items=%d", op, items), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				response := n.Handle(b.Context(), app, req)
				if protocol.Code(response[1]) != protocol.CodeOK {
					b.Fatalf("refused: %q", response)
				}
				bufpool.Put(response)
			}
		})
	}
	for _, items := range []int{1, 128} {
		encryption, err := protocol.EncryptMessages(certs[0], &protocol.Author{Key: app.Key}, make([]protocol.Message, items))
		must(err)
		encrypt, err := encryption.Round(dprf.SetOf(1, 2, 3), true)
		must(err)
		measure("encrypt", items, encrypt.Request(1))

		objects, err := c.Client("app").Keyset("default").EncryptBatch(b.Context(), make([]client.Item, items))
		must(err)
		headers := make([]*protocol.Header, items)
		for i, object := range objects {
			headers[i] = new(protocol.Header)
			_, err := headers[i].Parse(object.Data)
			must(err)
		}
		decryption, err := protocol.NewDecryption(certs[0], headers)
		must(err)
		decrypt, err := decryption.Round(dprf.SetOf(1, 2), false)
		must(err)
		measure("decrypt", items, decrypt.Request())
	}
}
