package client_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/protocol"
)

// Node 1 gives an invalid sum, and one node is late from then on. The call does not wait for it, but
// the comparison does, although the call's context has ended.
func TestDecryptionComparesLateResponses(t *testing.T) {
	for name, test := range map[string]struct {
		late  int
		delay time.Duration
		named bool
	}{
		"the faulty node stalls":      {late: 1, delay: time.Hour},
		"the faulty node is late":     {late: 1, delay: 500 * time.Millisecond, named: true},
		"the deciding holder is late": {late: 3, delay: 500 * time.Millisecond, named: true},
	} {
		t.Run(name, func(t *testing.T) {
			withSpotStage(t, 4, 2, func(t *testing.T, s *spotStage) {
				var spoiled atomic.Bool
				withByzantineNodes(s, protocol.OpDecrypt, func(response []byte) {
					spoiled.Store(true)
					response[3] ^= 1 // under the key of nodes 1 to 3
				})
				usual := s.link
				s.link = func(ctx context.Context, node int) error {
					if node == test.late && spoiled.Load() {
						return travel(ctx, test.delay)
					}
					return usual(ctx, node)
				}
				log := &accusations{named: map[string]bool{}}
				c := s.open(client.WithLogger(slog.New(log)))
				objects, _ := writeBatches(t, c.Keyset("default"), 1)

				begun := time.Now()
				ctx, cancel := context.WithCancel(t.Context())
				_, err := c.Keyset("default").Decrypt(ctx, objects[0].Data, nil)
				cancel()
				if took := time.Since(begun); err != nil || took > 50*time.Millisecond {
					t.Errorf("got %v after %v, want a plaintext within 50ms", err, took)
				}
				if err := c.Close(); err != nil || time.Since(begun) > 1100*time.Millisecond {
					t.Errorf("Close: got %v after %v, want no error within about a second", err, time.Since(begun))
				}
				if alarms := inner.Of(c).Checks().Disputes; alarms != 1 || log.all()["n1"] != test.named {
					t.Errorf("got %d alarms that name %v, want one (naming n1: %v)", alarms, log.all(), test.named)
				}
			})
		})
	}
}
