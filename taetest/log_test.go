package taetest

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

// What nodes log comes to slog with its level, the node's name and all fields.
func TestWithLogger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer // the handler serializes its writes
		c := NewCluster(t, 3, 2, WithLogger(slog.New(slog.NewJSONHandler(&log, &slog.HandlerOptions{Level: slog.LevelInfo}))))
		for i := 1; i <= 3; i++ {
			c.Stop(i)
		}
		if text := log.String(); !strings.Contains(text, `"level":"INFO"`) || !strings.Contains(text, `"logger":"n2"`) || !strings.Contains(text, `"keyset":"default"`) || strings.Contains(text, "DEBUG") {
			t.Error(text)
		}
		log.Reset()
		l := zap.New(slogCore{slog.NewJSONHandler(&log, nil)}).Named("n1").With(zap.Int("a", 1))
		l.Debug("left out")
		l.Warn("said", zap.Error(errors.New("x")), zap.Duration("d", time.Second))
		if text := log.String(); !strings.Contains(text, `"level":"WARN","msg":"said","a":1,"logger":"n1","error":"x","d":1000000000}`) || strings.Contains(text, "left out") {
			t.Error(text)
		}
	})
}
