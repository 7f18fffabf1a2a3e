//go:build system && linux

package operations

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
)

// operate makes an epoch of the tae1 keyset again and again, and destroys those that no
// object is in.
func (m *mixed) operate(ctx context.Context) {
	pause := max(5*time.Second, *soak/60)
	for rest(ctx, pause); ctx.Err() == nil && !m.t.Failed(); rest(ctx, pause) {
		epoch, err := m.nextEpoch(ctx)
		if err == nil && epoch > 2 {
			err = m.destroyBelow(ctx, epoch-1)
		}
		if err != nil && ctx.Err() == nil {
			m.t.Errorf("operators: %v", err)
		}
	}
}

// nextEpoch asks the node that is never down for an epoch until all nodes serve it. A node
// may fail in the middle; then the attempt is given up by all and made again.
func (m *mixed) nextEpoch(ctx context.Context) (uint16, error) {
	dir := m.c.NodeDirs()[steadyNode-1]
	limit, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	var last error
	for {
		k, err := admin.RotateKeyset(limit, dir, orders)
		for err == nil {
			var here node.KeysetInfo
			if here, err = m.epochAt(limit, steadyNode, k.Epoch); err == nil && m.everywhere(limit, k.Epoch) {
				m.note("epoch", 1)
				return k.Epoch, nil
			}
			if strings.HasPrefix(here.State, "given up") {
				break
			}
			rest(limit, 50*time.Millisecond)
			err = errors.Join(err, limit.Err())
		}
		if limit.Err() != nil {
			return 0, fmt.Errorf("no new epoch in time: %w", last)
		}
		last = err
		m.note("epoch tried again", 1)
		rest(limit, time.Second)
	}
}

// epochAt is an epoch of the tae1 keyset at a node, the newest attempt.
func (m *mixed) epochAt(ctx context.Context, i int, epoch uint16) (found node.KeysetInfo, err error) {
	s, err := admin.Status(ctx, m.c.NodeDirs()[i-1])
	if err != nil {
		return found, err
	}
	for _, k := range s.Keysets {
		if k.Name == orders && k.Epoch == epoch && k.Attempt >= found.Attempt {
			found = k
		}
	}
	return found, nil
}

func (m *mixed) everywhere(ctx context.Context, epoch uint16) bool {
	for i := 1; i <= mixedNodes; i++ {
		if k, err := m.epochAt(ctx, i, epoch); err != nil || !k.Serving {
			return false
		}
	}
	return true
}

// destroyBelow waits until no object is in an epoch before the given one, and destroys the
// newest of those at all nodes.
func (m *mixed) destroyBelow(ctx context.Context, epoch uint16) error {
	for !m.movedTo(epoch) {
		if ctx.Err() != nil {
			return nil
		}
		rest(ctx, 200*time.Millisecond)
	}
	for i := range mixedNodes {
		for {
			_, err := admin.DestroyEpoch(ctx, m.c.NodeDirs()[i], orders, epoch-1)
			k, e := m.epochAt(ctx, i+1, epoch-1)
			if err == nil || e == nil && strings.HasPrefix(k.State, "destroyed") {
				break
			}
			if ctx.Err() != nil {
				return nil
			}
			m.note("destroy tried again", 1)
			rest(ctx, 500*time.Millisecond)
		}
	}
	m.note("epoch destroyed", 1)
	return nil
}

// movedTo reports whether all objects are in the epoch or a later one, with no operation
// under way that could still have older ones in its hands.
func (m *mixed) movedTo(epoch uint16) bool {
	m.busy.Lock()
	defer m.busy.Unlock()
	s := m.shelf[orders]
	for at := range s.plain {
		info, err := client.Inspect(bytes.NewReader(s.store.Get(at)))
		if err != nil || info.Epoch < int(epoch) {
			return false
		}
	}
	return true
}
