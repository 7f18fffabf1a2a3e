package client_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/protocol"
)

// n1 signs responses from a wrong share. However the operation ends, the client keeps evidence against it.
func TestEvidenceAgainstFaultyNode(t *testing.T) {
	for name, test := range map[string]struct {
		linkOfN3 func(context.Context) error
		succeeds bool
	}{
		"n3 is slow":   {func(ctx context.Context) error { ctxio.Sleep(ctx, time.Second); return ctx.Err() }, true},
		"n3 is down":   {func(context.Context) error { return errors.New("connection refused") }, false},
		"n3 is silent": {func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, other := newDirect(t, protocol.SuiteTAE3, 3, 2), newDirect(t, protocol.SuiteTAE3, 3, 2)
				d.set(func() {
					*d.epochs[0][1].TAE3.Share = *other.epochs[0][1].TAE3.Share
					d.link = func(ctx context.Context, node int) error {
						if node == 3 {
							return test.linkOfN3(ctx)
						}
						return nil
					}
				})
				var kept []client.Evidence
				c := d.open(silent, client.WithEvidence(func(e client.Evidence) { kept = append(kept, e) }))
				if _, err := c.Keyset("default").Encrypt(t.Context(), nil, nil); (err == nil) != test.succeeds {
					t.Errorf("got the error %v", err)
				}
				if err := c.Close(); err != nil || len(kept) != 1 || kept[0].Node != "n1" {
					t.Fatalf("got %d pieces of evidence and the error %v, want one against n1", len(kept), err)
				}
				evidence, err := protocol.ParseEvidence(kept[0].Bundle)
				if err == nil {
					_, err = evidence.Verify(c.Certificates().Known("default").Members)
				}
				if err != nil {
					t.Error(err)
				}
				time.Sleep(time.Minute) // for the requests to n3 to end
			})
		})
	}
}
