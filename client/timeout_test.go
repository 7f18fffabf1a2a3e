package client

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestQueuedCallsKeepTheDefaultTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 30 * time.Second
		g := &grouper{c: &Client{opts: options{settings: settings{timeout: limit}}}, flights: maxFlights}
		for _, delay := range []time.Duration{0, time.Millisecond, time.Second} {
			time.Sleep(delay)
			go func() {
				start, s := time.Now(), g.newSingle(context.Background(), Item{})
				g.admit(s)
				err := g.wait(s).Err
				if took := time.Since(start); !errors.Is(err, context.DeadlineExceeded) || took > limit || took < limit-limit/timeoutSlack {
					t.Errorf("after %v: %v", took, err)
				}
			}()
		}
		time.Sleep(2 * limit)
		g.mu.Lock()
		defer g.mu.Unlock()
		if len(g.fetch()) != 0 {
			t.Error("expired calls would be sent")
		}
	})
}
