package inventory

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/protocol"
)

const (
	// listTimeout bounds the wait for a node that hangs.
	listTimeout = 5 * time.Second
	// keysetsAtOnce stays well below a node's limit of requests per client.
	keysetsAtOnce = 16
)

// HasPattern reports whether the inventory is for all keysets whose names have a prefix.
func (inv *Inventory) HasPattern() bool { return strings.HasSuffix(inv.Keyset, config.AnyKeyset) }

// keysets returns the active epochs of the inventory's keysets, by name. For a pattern they are
// what any node claims.
func (inv *Inventory) keysets(ctx context.Context, c *client.Client) (map[string]int, error) {
	if !inv.HasPattern() {
		info, err := c.Keyset(inv.Keyset).Info(ctx)
		if err != nil {
			return nil, err
		}
		return map[string]int{inv.Keyset: info.Epoch}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	nodes, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(nodes, func(n client.NodeStatus) bool { return n.Err == nil }) {
		return nil, fmt.Errorf("%w: no node listed its keysets; run `tae-client doctor`", client.ErrQuorum)
	}
	epochs, disabled := map[string]int{}, map[string]bool{}
	for _, n := range nodes {
		for _, k := range n.Keysets {
			state := keystate.Parse(k.State)
			if state == keystate.Active && protocol.CheckName(k.Name) == nil && config.Covers(inv.Keyset, k.Name) {
				epochs[k.Name] = max(epochs[k.Name], k.Epoch)
			}
			disabled[k.Name] = disabled[k.Name] || state == keystate.Disabled
		}
	}
	// A report would hold the keyset's deletion.
	if maps.DeleteFunc(epochs, func(name string, _ int) bool { return disabled[name] }); len(epochs) == 0 {
		return nil, fmt.Errorf("%w: no enabled keyset on which this client has a right matches %s", client.ErrUnknownKeyset, inv.Keyset)
	}
	return epochs, nil
}

// forEach calls f concurrently for each index, and returns the errors in that order.
func forEach(count int, f func(i int) error) []error {
	errs := make([]error, count)
	var group errgroup.Group
	group.SetLimit(keysetsAtOnce)
	for i := range count {
		group.Go(func() error {
			errs[i] = f(i)
			return nil
		})
	}
	_ = group.Wait()
	return errs
}
