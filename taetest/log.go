package taetest

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// WithLogger logs the messages of the nodes, with the node's name in the attribute
// "logger".
func WithLogger(l *slog.Logger) Option {
	log := zap.New(slogCore{l.Handler()})
	return func(c *Cluster) { c.state.Log = log }
}

// A slogCore passes the log messages of zap to slog.
type slogCore struct{ h slog.Handler }

// slogLevel returns the slog level with the same name. Both packages have debug, info,
// warn and error at equal distances.
func slogLevel(l zapcore.Level) slog.Level { return 4 * slog.Level(l) }

func (c slogCore) Enabled(l zapcore.Level) bool {
	return c.h.Enabled(context.Background(), slogLevel(l))
}

func (c slogCore) With(fields []zapcore.Field) zapcore.Core {
	return slogCore{c.h.WithAttrs(slogAttrs(fields))}
}

func (c slogCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) {
		return checked.AddCore(e, c)
	}
	return checked
}

func (c slogCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	r := slog.NewRecord(e.Time, slogLevel(e.Level), e.Message, 0)
	r.AddAttrs(slog.String("logger", e.LoggerName))
	r.AddAttrs(slogAttrs(fields)...)
	return c.h.Handle(context.Background(), r)
}

func (slogCore) Sync() error { return nil }

func slogAttrs(fields []zapcore.Field) (list []slog.Attr) {
	for _, f := range fields {
		m := zapcore.NewMapObjectEncoder()
		f.AddTo(m)
		for _, key := range slices.Sorted(maps.Keys(m.Fields)) { // an error may have two fields
			list = append(list, slog.Any(key, m.Fields[key]))
		}
	}
	return list
}
