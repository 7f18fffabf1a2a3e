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

type keysetsKey struct{}

// WithKeysets returns a context under which a rotation by token also rotates the objects of
// these keysets, each to the newest epoch that the client already knows.
func WithKeysets(ctx context.Context, names []string) context.Context {
	return context.WithValue(ctx, keysetsKey{}, names)
}

// Keysets returns the names of WithKeysets, or nil.
func Keysets(ctx context.Context) []string {
	names, _ := ctx.Value(keysetsKey{}).([]string)
	return names
}
