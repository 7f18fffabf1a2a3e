package inner

import (
	"context"

	"github.com/tae/tae/internal/sdk/tokenlist"
)

// A location may consist of many stores, such as the tables of a database, and has one list for all.

type headerWriterKey struct{}

// WithHeaderWriter returns a context under which client.ListHeaders adds to this list, and
// leaves its beginning and end to the caller.
func WithHeaderWriter(ctx context.Context, w *tokenlist.HeaderWriter) context.Context {
	return context.WithValue(ctx, headerWriterKey{}, w)
}

// HeaderWriter returns the list of WithHeaderWriter, or nil.
func HeaderWriter(ctx context.Context) *tokenlist.HeaderWriter {
	w, _ := ctx.Value(headerWriterKey{}).(*tokenlist.HeaderWriter)
	return w
}

type tokenIndexKey struct{}

// WithTokenIndex returns a context under which client.ApplyTokens takes its tokens from this
// index, and leaves it to the caller to report its fault and its unaccounted tokens.
func WithTokenIndex(ctx context.Context, x *tokenlist.Index) context.Context {
	return context.WithValue(ctx, tokenIndexKey{}, x)
}

// TokenIndex returns the index of WithTokenIndex, or nil.
func TokenIndex(ctx context.Context) *tokenlist.Index {
	x, _ := ctx.Value(tokenIndexKey{}).(*tokenlist.Index)
	return x
}
