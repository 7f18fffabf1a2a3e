package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
)

func TestDemoCallsTimeoutTimeout(t *testing.T) {
	slow := func(ctx context.Context) error {
		time.Sleep(demoStepLimit - time.Second)
		return ctx.Err()
	}
	stuck := func(ctx context.Context) error {
		<-ctx.Done()
		return errors.New("signal: killed")
	}
	cutShort := func(ctx context.Context) error {
		<-ctx.Done()
		return expect(client.ErrQuorum, client.ErrQuorum)
	}
	late := func(context.Context) error {
		return expect(fmt.Errorf("n1: %w", context.DeadlineExceeded), client.ErrDenied)
	}
	wrong := func(context.Context) error { return expect(nil, client.ErrDenied) }
	for name, c := range map[string]struct {
		last func(context.Context) error
		want string
	}{
		"slow":      {slow, "ms  last\n"},
		"stuck":     {stuck, "TIMEOUT  last\n"},
		"cut short": {cutShort, "TIMEOUT  last\n"},
		"late":      {late, "TIMEOUT  last\n"},
		"wrong":     {wrong, "FAILED  last\n"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			d := &demo{out: &out}
			ctx, stop := context.WithCancelCause(t.Context())
			defer stop(nil)
			for range 3 {
				if err := d.step(ctx, stop, "earlier", func() error { return slow(ctx) }); err != nil {
					t.Fatalf("%s: a step within its limit: %v", name, err)
				}
			}
			err := d.step(ctx, stop, "last", func() error { return c.last(ctx) })
			if !strings.HasSuffix(out.String(), c.want) || (err == nil) != (name == "slow") {
				t.Errorf("%s: got %q and %v, want %q", name, &out, err, c.want)
			}
		})
	}
}
