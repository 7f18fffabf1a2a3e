package devcluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// AwaitKeyset waits until each of the nodes lists an epoch that matches.
func AwaitKeyset(ctx context.Context, dirs []string, match func(admin.KeysetInfo) bool) error {
	return awaitListed(ctx, dirs, match, func(dir string) ([]admin.KeysetInfo, error) {
		s, err := admin.Status(ctx, dir)
		if err != nil {
			return nil, err
		}
		return s.Keysets, nil
	})
}

// awaitNamed is AwaitKeyset for one keyset. Its cost does not grow with the keysets that earlier tests have
// deleted, which a node's status lists for ever.
func awaitNamed(ctx context.Context, dirs []string, name string, match func(admin.KeysetInfo) bool) error {
	return awaitListed(ctx, dirs, match, func(dir string) ([]admin.KeysetInfo, error) { return admin.Epochs(ctx, dir, name) })
}

func awaitListed(ctx context.Context, dirs []string, match func(admin.KeysetInfo) bool, list func(dir string) ([]admin.KeysetInfo, error)) error {
	for len(dirs) > 0 {
		listed, err := list(dirs[0])
		switch {
		case err != nil:
			return err
		case slices.ContainsFunc(listed, match):
			dirs = dirs[1:]
		case !ctxio.Sleep(ctx, 10*time.Millisecond):
			return fmt.Errorf("%s: the keyset was not ready: %w", dirs[0], ctx.Err())
		}
	}
	return nil
}

// settledEpochs returns what a node lists for a keyset. Just after a restart, that does not show which
// epoch is active and which are closed, so it waits until the node has asked the others.
func settledEpochs(ctx context.Context, dir, name string) (epochs, error) {
	for {
		known, err := admin.Epochs(ctx, dir, name)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(known, func(k admin.KeysetInfo) bool { return k.Kind == keystate.Starting }) {
			return known, nil
		}
		if !ctxio.Sleep(ctx, 10*time.Millisecond) {
			return nil, fmt.Errorf("it is still starting: %w", ctx.Err())
		}
	}
}

// NewEpoch has the first node propose a keyset's next epoch, and waits until all of them serve it.
func NewEpoch(ctx context.Context, dirs []string, keyset string) (epoch uint16, err error) {
	next, err := admin.RotateKeyset(ctx, dirs[0], keyset)
	if err != nil {
		return 0, err
	}
	return next.Epoch, AwaitKeyset(ctx, dirs, func(k admin.KeysetInfo) bool { return k.ID == next.ID && k.Epoch == next.Epoch && k.Serving })
}
