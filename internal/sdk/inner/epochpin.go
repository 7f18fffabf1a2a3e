package inner

import (
	"context"
	"sync/atomic"

	"github.com/tae/tae/protocol"
)

// A Pin holds the certificate that the last lookup of the active epoch found, so that the
// rotations of many stores share one lookup. It waits for every node, so a hung node would
// otherwise delay each table and each volume.
type Pin = atomic.Pointer[protocol.Certificate]

type pinKey struct{}

// WithPin returns a context that carries a Pin: that of ctx, or else a new one.
func WithPin(ctx context.Context) (context.Context, *Pin) {
	if pin, ok := ctx.Value(pinKey{}).(*Pin); ok {
		return ctx, pin
	}
	pin := new(Pin)
	return context.WithValue(ctx, pinKey{}, pin), pin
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
