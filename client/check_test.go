package client_test

import (
	"context"
	"errors"
	"fmt"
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
