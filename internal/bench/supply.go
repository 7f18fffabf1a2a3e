package bench

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/tae/tae/client"
)

// A supply gives every call objects that no node has seen. Nodes remember the signatures of
// tae3 objects that they have verified, so that decrypting the same ones again and again would
// measure something else.
type supply struct {
	seal func(ctx context.Context) ([]client.Item, error)
	open func(ctx context.Context, objects []client.Item) error

	fresh [][]client.Item
	next  atomic.Int64
	rate  float64 // calls a second, in the last measurement
}

// errUsedUp ends a measurement early.
var errUsedUp = errors.New("no fresh objects are left")

// refill makes objects for a measurement of length d, and a few where the rate is not known.
func (s *supply) refill(ctx context.Context, d time.Duration, workers int) error {
	s.fresh = make([][]client.Item, 8*workers+int(1.3*s.rate*d.Seconds()))
	s.next.Store(0)
	var at atomic.Int64
	errs := together(8, func(int) (err error) {
		for err == nil {
			i := int(at.Add(1)) - 1
			if i >= len(s.fresh) {
				break
			}
			s.fresh[i], err = s.seal(ctx)
		}
		return err
	})
	return errors.Join(errs...)
}

func (s *supply) call(ctx context.Context) error {
	i := int(s.next.Add(1)) - 1
	if i >= len(s.fresh) {
		return errUsedUp
	}
	return s.open(ctx, s.fresh[i])
}
