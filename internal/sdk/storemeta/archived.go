package storemeta

import (
	"context"
	"errors"
)

// ErrArchived is matched by the error for an entry that must be restored first: that of Open if
// there is no record of its epochs, or the record cannot be read, and that of Replace.
var ErrArchived = errors.New("the object is archived")

type withoutOriginsKey struct{}

// WithoutOrigins marks an Open whose caller does not use Metadata.Origins. An archived entry then
// needs no record of its epochs: it is Offline, and its Origins mean nothing.
func WithoutOrigins(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutOriginsKey{}, true)
}

// NeedsOrigins reports whether ctx lacks the mark of WithoutOrigins.
func NeedsOrigins(ctx context.Context) bool { return ctx.Value(withoutOriginsKey{}) == nil }
