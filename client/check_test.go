package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// Each response takes a third of the timeout, and all of them many times as long.
func TestCheckLimitsEachKeysetsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		d.link = func(ctx context.Context, _ int) error {
			select {
			case <-time.After(20 * time.Second):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		var names []string
		for i := range 640 {
			names = append(names, fmt.Sprint("tenant", i))
		}
		_, keysets, err := d.open().Check(t.Context(), names...)
		if err != nil || len(keysets) != len(names) {
			t.Fatalf("got %d keysets and %v, want %d", len(keysets), err, len(names))
		}
		for name, err := range keysets {
			if !errors.Is(err, client.ErrUnknownKeyset) {
				t.Fatalf("%s: got %v, want the nodes' response", name, err)
			}
		}
	})
}

// Only n1 reports the keyset as active, until the others have been asked a number of times.
func TestCheckAsksAgainAboutNewKeyset(t *testing.T) {
	for _, c := range []struct {
		state        string
		lasts, asked int32
		hang         bool // the second requests, until the deadline
		want         error
	}{
		{state: "waiting for signatures", lasts: 0, asked: 1},
		{state: "waiting for signatures", lasts: 1, asked: 2},
		{state: "waiting for signatures", lasts: 9, asked: 2, want: client.ErrQuorum},
		{state: "waiting for signatures", lasts: 1, asked: 2, hang: true, want: client.ErrQuorum},
		{state: "damaged", lasts: 1, asked: 1, want: client.ErrQuorum},
	} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Hour)
			d := newDirect(t, protocol.SuiteTAE1, 3, 2)
			cert := d.epochs[0][1].Certificate
			var asked [4]atomic.Int32
			d.lieOf = func(node int, req, response []byte) []byte {
				if protocol.RequestOp(req) != protocol.OpStatus {
					return response
				}
				k := protocol.KeysetStatus{ID: cert.Keyset, Name: cert.Name, Suite: cert.Suite, N: 3, T: 2, Epoch: cert.Epoch, Attempt: cert.Attempt, State: "active"}
				if count := asked[node].Add(1); count <= c.lasts && node != 1 {
					k.State = c.state
				} else if count > 1 && c.hang {
					time.Sleep(2 * time.Minute)
				}
				return (&protocol.NodeStatus{Keysets: []protocol.KeysetStatus{k}}).Append(nil)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			nodes, faults, err := d.open().Check(ctx)
			if fault, checked := faults["default"]; err != nil || nodes[0].Err != nil || !checked || !errors.Is(fault, c.want) || asked[1].Load() != c.asked {
				t.Errorf("%+v: got %v, %v after %d statuses", c, faults, err, asked[1].Load())
			}
		})
	}
}
