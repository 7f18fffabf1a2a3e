package cli

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
)

// Hangups returns a channel that receives SIGHUP. A server calls it first, since until then
// the signal terminates the process.
func Hangups() <-chan os.Signal {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	return hangups
}

// OnHangup calls reload in the background for each signal until ctx ends, and logs the
// outcome. reload must keep the previous value of whatever it fails to load.
func OnHangup(ctx context.Context, hangups <-chan os.Signal, log *slog.Logger, reload func() error) {
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-hangups:
				if err := reload(); err != nil {
					log.Error("reload failed; the affected settings keep their previous values", "error", err)
				} else {
					log.Info("configuration reloaded")
				}
			}
		}
	}()
}
