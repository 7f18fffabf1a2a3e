package rotatecmd

import (
	"context"
	"sync/atomic"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/progressline"
)

// rotateProgress shows how many objects of a store a rotation has processed.
type rotateProgress struct {
	*progressline.Progress
	store       client.Store // nil to show no total
	done, total atomic.Int64 // total is 0 until it is known
}

// at records that one more object is done. Meanwhile it counts all objects, beginning
// with the first one that is reported: a cursor may have skipped those before it.
func (p *rotateProgress) at(ctx context.Context, name string) {
	if p.Progress == nil {
		return
	}
	if p.done.Add(1) == 1 && p.store != nil {
		go func() {
			n := int64(1)
			if p.store.List(ctx, name, func(string) bool { n++; return ctx.Err() == nil }) == nil {
				p.total.Store(n)
			}
		}()
	}
	p.At(p.done.Load(), p.total.Load(), "")
}
