//go:build system

package overload

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
)

// usualPatience is how long callers wait, unless a load says otherwise.
const usualPatience = 2 * time.Second

var (
	plaintext         = []byte("4111 1111 1111 1111")
	errWrongPlaintext = errors.New("wrong plaintext")
)

// A call is one use of the cluster. It may be repeated, also concurrently.
type call func(context.Context) error

// calls returns a call of the suite's operation, on so many items, for each client and keyset.
func (c *cluster) calls(clients []*client.Client, items int, keysets ...string) []call {
	return c.callsOf(c.suite.op, clients, items, keysets...)
}

func (c *cluster) callsOf(op protocol.Op, clients []*client.Client, items int, keysets ...string) (calls []call) {
	for _, name := range keysets {
		object, err := clients[0].Keyset(name).Encrypt(c.t.Context(), plaintext, nil)
		must.Succeed(c.t, err)
		for _, cl := range clients {
			_, err := cl.Keyset(name).Info(c.t.Context()) // a running service has its certificates
			must.Succeed(c.t, err)
			calls = append(calls, callOf(op, cl.Keyset(name), object, items))
		}
	}
	return calls
}

func callOf(op protocol.Op, k *client.Keyset, object []byte, items int) call {
	one, many, input := k.Encrypt, k.EncryptBatch, plaintext
	if op == protocol.OpDecrypt {
		one, many, input = k.Decrypt, k.DecryptBatch, object
	}
	check := func(output []byte, err error) error {
		if err == nil && op == protocol.OpDecrypt && !bytes.Equal(output, plaintext) {
			return errWrongPlaintext
		}
		return err
	}

	return func(ctx context.Context) error {
		if items == 1 {
			return check(one(ctx, input, nil))
		}
		results, err := many(ctx, slices.Repeat([]client.Item{{Data: input}}, items))
		for _, r := range results {
			err = cmp.Or(err, check(r.Data, r.Err))
		}
		return err
	}
}

// A load is a population of callers, each of whom makes one of the calls.
type load struct {
	calls    []call
	patience time.Duration // of each attempt; default usualPatience
	retries  int           // without a pause, which is the worst that callers do
	hangsUp  bool          // the caller cancels and has no deadline, as behind an agent
}

// A phase is a time in which callers arrive at one rate.
type phase struct {
	rate    float64 // callers a second
	seconds int
	begin   func() // may be nil
}

// A tally is what became of one phase.
type tally struct {
	arrived, failed int           // callers that arrived in it
	longest         time.Duration // that one of those waited
	served          float64       // successes a second that ended in it
}

// offer lets callers arrive as a Poisson process, and returns when all have left.
func (c *cluster) offer(l load, phases ...phase) []tally {
	var (
		mu      sync.Mutex
		tallies = make([]tally, len(phases))
		current int
		callers sync.WaitGroup
	)
	caller := func(own *tally, f call) {
		arrived := time.Now()
		err := c.attempt(l, f)
		for try := 0; err != nil && try < l.retries; try++ {
			err = c.attempt(l, f)
		}

		mu.Lock()
		defer mu.Unlock()
		own.arrived++
		own.longest = max(own.longest, time.Since(arrived))
		if err != nil {
			own.failed++
		} else if current < len(phases) {
			tallies[current].served += 1 / float64(phases[current].seconds)
		}
	}

	random := rand.New(rand.NewPCG(1+c.seed, uint64(l.patience)))
	for i, p := range phases {
		if p.begin != nil {
			p.begin()
		}
		end := time.Now().Add(time.Duration(p.seconds) * time.Second)
		for {
			gap := time.Duration(random.ExpFloat64() / p.rate * float64(time.Second))
			if gap >= time.Until(end) {
				break
			}
			time.Sleep(gap)
			f := l.calls[random.IntN(len(l.calls))]
			callers.Go(func() { caller(&tallies[i], f) })
		}
		time.Sleep(time.Until(end))
		mu.Lock()
		current++
		mu.Unlock()
	}
	callers.Wait()
	return tallies
}

// attempt makes a call once. No load may cause an error that a caller would take as final, or accuse a node.
func (c *cluster) attempt(l load, f call) error {
	patience := cmp.Or(l.patience, usualPatience)
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	if l.hangsUp {
		defer time.AfterFunc(patience, cancel).Stop()
	} else {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, patience)
		defer stop()
	}

	err := f(ctx)
	passing := client.Retryable(err) || errors.Is(err, context.Canceled)
	if err != nil && !passing || errors.Is(err, client.ErrDispute) {
		c.t.Errorf("a call failed for good: %v", err)
	}
	return cmp.Or(err, ctx.Err())
}

// beside is offer in the background. The returned function waits for its result.
func (c *cluster) beside(l load, phases ...phase) func() []tally {
	result := make(chan []tally, 1)
	go func() { result <- c.offer(l, phases...) }()
	return func() []tally { return <-result }
}

// loop has so many callers repeat a call, with a minute for each, until the returned function is called.
func (c *cluster) loop(callers int, calls []call) (stop func() tally) {
	var (
		mu      sync.Mutex
		total   tally
		running sync.WaitGroup
	)
	looping, end := context.WithCancel(c.t.Context())
	for i := range callers {
		running.Go(func() {
			for looping.Err() == nil {
				err := c.attempt(load{patience: time.Minute}, calls[i%len(calls)])
				mu.Lock()
				total.arrived++
				if err != nil {
					total.failed++
				}
				mu.Unlock()
			}
		})
	}
	return func() tally {
		end()
		running.Wait()
		return total
	}
}

// keepsServing checks that three quarters of the capacity succeeded.
func (c *cluster) keepsServing(when string, got tally, capacity float64) {
	c.t.Helper()
	c.t.Logf("%s: %.2f of the capacity succeeded", when, got.served/capacity)
	if got.served < 0.75*capacity {
		c.t.Errorf("%s: want 0.75 of %.1f calls a second", when, capacity)
	}
}

// isNormal checks that calls succeed about as fast as they arrive. Those of a disturbance, and their retries,
// may still take the place of a few.
func (c *cluster) isNormal(when string, got tally) {
	c.t.Helper()
	part := 1 - float64(got.failed)/float64(got.arrived)
	c.t.Logf("%s: %.2f of the callers succeeded", when, part)
	if got.arrived == 0 || part < 0.9 {
		c.t.Errorf("%s: the normal rate has not returned", when)
	}
}

// servesAll checks that no caller failed.
func (c *cluster) servesAll(when string, got tally) {
	c.t.Helper()
	if got.failed > 0 || got.arrived == 0 {
		c.t.Errorf("%s: %d of %d callers failed", when, got.failed, got.arrived)
	}
}
