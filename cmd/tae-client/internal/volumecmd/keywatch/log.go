package keywatch

import (
	"context"
	"log/slog"
	"sync"
)

// OncePerMessage returns a handler that drops the records whose message it has passed before.
// Each check opens a new client, which would repeat every warning about the configuration.
func OncePerMessage(h slog.Handler) slog.Handler { return onceHandler{h, new(sync.Map)} }

type onceHandler struct {
	slog.Handler
	seen *sync.Map
}

func (h onceHandler) Handle(ctx context.Context, r slog.Record) error {
	if _, repeated := h.seen.LoadOrStore(r.Message, true); repeated {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h onceHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return onceHandler{h.Handler.WithAttrs(attrs), h.seen}
}

func (h onceHandler) WithGroup(name string) slog.Handler {
	return onceHandler{h.Handler.WithGroup(name), h.seen}
}
