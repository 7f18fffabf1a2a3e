package client_test

import (
	"errors"
	"log"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// A slowWriter lets something happen during its first write.
type slowWriter struct{ meanwhile func() }

func (w slowWriter) Write(p []byte) (int, error) { w.meanwhile(); return len(p), nil }

func TestStreamOutlivesEpoch(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*direct)
		warning   string
		want      error
	}{
		"active":            {func(d *direct) { d.set(func() { d.down[1] = true }) }, "", nil},
		"retired":           {(*direct).next, "no longer active", nil},
		"destroyed":         {func(d *direct) { d.next(); d.destroy(1) }, "", client.ErrEpoch},
		"unreachable":       {func(d *direct) { d.set(func() { d.down[1], d.down[2] = true, true }) }, "did not confirm", nil},
		"one node lacks it": {func(d *direct) { d.set(func() { delete(d.epochs[0], 1) }); d.next() }, "no longer active", nil},
	} {
		for _, mode := range []protocol.Mode{protocol.ModeSealed, protocol.ModeRecrypt} {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				d := newDirect(t, protocol.SuiteTAE1, 3, 2)
				d.modes, d.epochs = protocol.ModesOf(protocol.ModeSealed, mode), nil
				d.next()
				k, err := d.open(client.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))).Keyset("default").WithMode(mode.String())
				if err != nil {
					t.Fatal(err)
				}
				err = k.EncryptWriter(t.Context(), slowWriter{sync.OnceFunc(func() { time.Sleep(time.Second); c.meanwhile(d) })}, nil).Close()
				if !errors.Is(err, c.want) || !strings.Contains(log.String(), c.warning) || c.warning == "" && log.Len() > 0 {
					t.Errorf("%s, %v: %v; logged %q", name, mode, err, &log)
				}
			})
		}
	}
}

func TestStreamWarnsWithoutLogger(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		err := d.client().EncryptWriter(t.Context(), slowWriter{sync.OnceFunc(func() { time.Sleep(time.Second); d.next() })}, nil).Close()
		if err != nil || !strings.Contains(logged.String(), "no longer active") {
			t.Errorf("%v; logged %q", err, &logged)
		}
	})
}
