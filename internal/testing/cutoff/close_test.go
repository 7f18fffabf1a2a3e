package cutoff_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/cutoff"
	"github.com/tae/tae/internal/testing/faultycluster"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/testtier"
)

func TestCloseEndsCallsWithErrClosed(t *testing.T) {
	testtier.Slow(t)
	cluster := faultycluster.Start(t)
	calls := nodeCalls(t, cluster)
	calls["State"] = func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
		_, err := k.State(ctx)
		return err
	}
	calls["Info"] = func(ctx context.Context, _ *client.Client, k *client.Keyset) error {
		_, err := k.Info(ctx)
		return err
	}
	calls["CreateKeyset"] = func(ctx context.Context, c *client.Client, _ *client.Keyset) error {
		_, err := c.CreateKeyset(ctx, "default")
		return err
	}

	for name, call := range calls {
		for _, warm := range []bool{false, true} {
			var results sync.Map
			hook := client.Hook{OnCall: func(_ context.Context, call client.Call) { results.Store(call.Result, nil) }}
			l := new(cutoff.Line)
			c := open(t, l.ForwardCluster(t, cluster.Config), client.WithHook(hook))
			if warm {
				_, err := c.Keyset("default").Info(t.Context())
				must.Succeed(t, err)
			}

			underWay, ended := l.Stall(), make(chan error)
			go func() { ended <- call(t.Context(), c, c.Keyset("default")) }()
			<-underWay
			must.Succeed(t, c.Close())
			err := <-ended
			must.Succeed(t, c.Close()) // which waits for the hook
			l.Close()

			if !errors.Is(err, client.ErrClosed) || client.Retryable(err) {
				t.Errorf("%s, warm %v: got %v, want ErrClosed, and no retry", name, warm, err)
			}
			for result := range results.Range {
				if result != "closed" {
					t.Errorf("%s, warm %v: the hook got the result %q, want closed", name, warm, result)
				}
			}
		}
	}
}
