package storemeta

import "context"

type withoutOriginsKey struct{}

// WithoutOrigins marks an Open whose caller does not use Metadata.Origins. An archived entry then
// needs no record of its epochs: it is Offline, and its Origins mean nothing.
func WithoutOrigins(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutOriginsKey{}, true)
}

// NeedsOrigins reports whether ctx lacks the mark of WithoutOrigins.
func NeedsOrigins(ctx context.Context) bool { return ctx.Value(withoutOriginsKey{}) == nil }
