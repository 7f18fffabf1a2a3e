package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tae/tae/internal/cluster/p2p"
)

// echoSize is the length of an echo in bytes: about that of a request for one message.
const echoSize = 200

func roundTrip(c net.Conn, req, answer []byte) error {
	if _, err := c.Write(req); err != nil {
		return err
	}
	_, err := io.ReadFull(c, answer)
	return err
}

// A load is one kind of work to measure.
type load struct {
	key     Key
	items   int // of one call
	workers int
	// batches is set if a call is a run of so many batches. Its latency is then their mean.
	batches int
	// call does one unit of work. It is called by workers goroutines at once.
	call func(ctx context.Context) error
	// traffic counts the bytes of the work; nil where there are none.
	traffic *p2p.Traffic
	alone   bool // the work is all in this process
	// supply has what the calls need, which is made before it is measured; nil: nothing.
	supply *supply
}

// A sample is one measurement of a load.
type sample struct {
	items     float64
	elapsed   time.Duration
	all, own  usage
	bytes     int64
	latencies []time.Duration // sorted; only with one worker
}

// measure runs a load for about d.
func (c *cluster) measure(ctx context.Context, l *load, d time.Duration) (s sample, err error) {
	if l.supply != nil {
		if err := l.supply.refill(ctx, d, l.workers); err != nil {
			return s, fmt.Errorf("%s: %w", l.key, err)
		}
	}
	all, own, err := c.usage(ctx)
	if err != nil {
		return s, err
	}
	bytes := l.bytes()
	begin := time.Now()
	var calls atomic.Int64
	errs := together(l.workers, func(int) (err error) {
		for last := begin; last.Sub(begin) < d && err == nil; {
			if err = l.call(ctx); errors.Is(err, errUsedUp) {
				return nil
			}
			now := time.Now()
			if l.workers == 1 {
				s.latencies = append(s.latencies, now.Sub(last)/time.Duration(max(l.batches, 1)))
			}
			last = now
			calls.Add(1)
		}
		return err
	})
	s.elapsed = time.Since(begin)
	if err := cmp.Or(errs...); err != nil {
		return s, fmt.Errorf("%s: %w", l.key, err)
	}
	if l.supply != nil {
		l.supply.rate = float64(calls.Load()) / s.elapsed.Seconds()
	}
	s.bytes = l.bytes() - bytes
	allAfter, ownAfter, err := c.usage(ctx)
	if err != nil {
		return s, err
	}
	s.all, s.own = allAfter.minus(all), ownAfter.minus(own)
	if l.alone {
		s.all = s.own
	}
	s.items = float64(calls.Load()) * float64(l.items)
	slices.Sort(s.latencies)
	return s, nil
}

func (l *load) bytes() int64 {
	if l.traffic == nil {
		return 0
	}
	return l.traffic.Sent.Load() + l.traffic.Received.Load()
}

// quantile of a sorted list, in microseconds.
func quantile(sorted []time.Duration, q float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return micros(sorted[min(int(q*float64(len(sorted))), len(sorted)-1)])
}

func micros(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 }
