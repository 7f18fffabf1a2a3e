package app

import (
	"context"
	"io"
	"log/slog"
	"slices"

	"github.com/tae/tae/internal/cli"
)

// A WarningHandler prints the SDK's warnings like those of the command.
type WarningHandler struct {
	Out   io.Writer
	attrs []slog.Attr
}

func (WarningHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (h WarningHandler) WithGroup(string) slog.Handler { return h }

func (h WarningHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return WarningHandler{h.Out, slices.Concat(h.attrs, attrs)}
}

func (h WarningHandler) Handle(_ context.Context, r slog.Record) error {
	cli.Warnf(h.Out, "%s %v", r.Message, slices.AppendSeq(slices.Clone(h.attrs), r.Attrs))
	return nil
}
