package bench

import (
	"context"
	"fmt"

	"github.com/tae/tae/client"
	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

// WithCluster runs a workload of another package against a temporary cluster. Such packages
// link databases, which this one must not.
func WithCluster(ctx context.Context, o Options, suite protocol.Suite, p dprf.Params, run func(*client.Client, *client.Keyset) error) error {
	if err := o.fits(suite, p); err != nil {
		return fmt.Errorf("%w: %w", ErrUsage, err)
	}
	c, err := start(ctx, &o, suite, p)
	if err != nil {
		return err
	}
	defer c.close()
	return run(c.client, c.client.Keyset(c.keyset))
}
