package main

import (
	"context"
	"io"

	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/node/admin"
)

// waitServing waits for a single keyset; see operator.StatusCache.WaitServing.
func waitServing(ctx context.Context, w io.Writer, dir string, want *admin.KeysetInfo) (*admin.KeysetInfo, error) {
	return operator.NewStatusCache(dir).WaitServing(ctx, w, want)
}
