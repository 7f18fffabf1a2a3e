package devcluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/sdk/inner"
)

// Pass rotates a store of the development client, and reports it to the members as clean. It stands for
// `tae-client rotate --stores`, whose drivers for databases and buckets tae-node does not link.
func Pass(ctx context.Context, c *client.Client, keyset string, store client.Store) error {
	began := time.Now()
	info, err := c.Keyset(keyset).Info(ctx)
	if err != nil {
		return err
	}

	found := storereport.Store{Name: "messages", Writers: []string{ClientName}, Verdict: storereport.Clean}
	for r, err := range c.Keyset(keyset).Rotate(ctx, store, client.RotateOptions{}) {
		if err = errors.Join(err, r.Err); err != nil {
			return err
		}
		found.Current++
	}

	report := storereport.Report{Epoch: uint16(info.Epoch), Duration: time.Since(began), Stores: []storereport.Store{found}}
	return inner.Of(c).WithMembers(ctx, keyset, 0, func(members inner.Group) error { return send(ctx, members, report) })
}

func send(ctx context.Context, members inner.Group, report storereport.Report) error {
	request, err := report.Request(members.Certificate().Keyset)
	if err != nil {
		return err
	}
	for node := 1; node <= members.Certificate().N; node++ {
		response, err := members.Call(ctx, node, request)
		if err == nil {
			_, err = storereport.ParseResponse(response)
		}
		if err != nil {
			return fmt.Errorf("reporting to %s: %w", members.Name(node), err)
		}
	}
	return nil
}
