// Package epochpin lets the rotations of many stores share one lookup of the active epoch.
// That lookup waits for every node, so a hung node would delay each table and each volume.
package epochpin

import (
	"context"
	"sync/atomic"

	"github.com/tae/tae/protocol"
)

// A Pin holds the certificate that the last lookup found.
type Pin = atomic.Pointer[protocol.Certificate]

type key struct{}

// With returns a context that carries a Pin: that of ctx, or else a new one.
func With(ctx context.Context) (context.Context, *Pin) {
	if pin, ok := ctx.Value(key{}).(*Pin); ok {
		return ctx, pin
	}
	pin := new(Pin)
	return context.WithValue(ctx, key{}, pin), pin
}
