package main

import (
	"context"
	"io"
	"log/slog"
	"slices"

	"github.com/tae/tae/internal/cli"
)

// A warningHandler prints the SDK's warnings like those of the command.
type warningHandler struct {
	out   io.Writer
	attrs []slog.Attr
}

func (warningHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (h warningHandler) WithGroup(string) slog.Handler { return h }

func (h warningHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warningHandler{h.out, slices.Concat(h.attrs, attrs)}
}

func (h warningHandler) Handle(_ context.Context, r slog.Record) error {
	cli.Warnf(h.out, "%s %v", r.Message, slices.AppendSeq(slices.Clone(h.attrs), r.Attrs))
	return nil
}
