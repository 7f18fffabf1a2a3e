//go:build system

package overload

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/inner"
)

// These tests compare a client with a control that has no windows, on the same arrivals.

const ms = time.Millisecond

var trials = flag.Int("trials", 80, "points of TestOneFaultyNodeFailsNoMoreCalls under tae1; tae3 gets a quarter")

// A scenario returns what became of each population of callers that a window could harm.
type scenario func(c *cluster, cl *client.Client) []tally

// repetitions is how often a scenario runs, with different seeds, if its first run suggests harm. Failures come in
// runs, so their number varies far more than that of independent ones.
const repetitions = 10

// noWorseThanWithout checks that windows fail no further calls, and reports whether they have held any back.
func noWorseThanWithout(t *testing.T, s suite, run scenario) (held bool) {
	var excess [][]float64 // by population and seed: the part of the callers that fail only with windows
	for seed := range uint64(repetitions) {
		windowed, heldNow := run.with(t, s, seed, true)
		if !heldNow && seed == 0 { // the control would be the same client
			return false
		}
		control, _ := run.with(t, s, seed, false)

		suspicious := false
		for i, with := range windowed {
			if seed == 0 {
				excess = append(excess, nil)
			}
			excess[i] = append(excess[i], float64(with.failed-control[i].failed)/float64(with.arrived))
			suspicious = suspicious || with.failed > control[i].failed
		}
		if !suspicious && seed == 0 {
			return true
		}
	}

	for _, parts := range excess {
		mean, standardError := meanOf(parts)
		t.Logf("windows change the failures by %+.1f%% of the callers, give or take %.1f", 100*mean, 100*standardError)
		if mean > 0.01+3*standardError {
			t.Error("the windows have failed calls")
		}
	}
	return true
}

// with runs a scenario once, and reports whether a call was held back.
func (run scenario) with(t *testing.T, s suite, seed uint64, windows bool) (got []tally, held bool) {
	simulate(t, s, func(c *cluster) {
		c.seed = seed
		c.noWindows = !windows
		cl := c.processes(1)[0]
		got = run(c, cl)
		held = inner.Of(cl).HeldBack() > 0
	})
	return got, held
}

func meanOf(samples []float64) (mean, standardError float64) {
	n := float64(len(samples))
	for _, x := range samples {
		mean += x / n
	}
	var squares float64
	for _, x := range samples {
		squares += (x - mean) * (x - mean)
	}
	return mean, math.Sqrt(squares / (n - 1) / n)
}

// afterFault returns what became of callers that hang up after 500 ms, in the 20 s from a fault on. As many others
// hang up after 200 ms.
func (c *cluster) afterFault(calls []call, begin func()) tally {
	wait := c.beside(load{calls: calls, patience: 200 * ms, hangsUp: true}, phase{rate: 20, seconds: 25})
	defer wait()
	return c.offer(load{calls: calls, patience: 500 * ms, hangsUp: true},
		phase{rate: 20, seconds: 5}, phase{rate: 20, seconds: 20, begin: begin})[1]
}

// The nodes are nearly idle, and too slow for some callers.
func TestDelayIsNoQueue(t *testing.T) {
	besideDistantSpare := func(f fault) func(*cluster, []call) tally {
		return func(c *cluster, calls []call) tally {
			c.machines[3].setDistance(300 * ms)
			return c.afterFault(calls, func() { c.setFault(f, 1) })
		}
	}
	for name, run := range map[string]func(*cluster, []call) tally{
		"a node that is a little faster than the spare": besideDistantSpare(fault{delay: 250 * ms}),
		"a hung node":                besideDistantSpare(hung),
		"a node that claims a queue": besideDistantSpare(fault{delay: 250 * ms, claims: time.Hour}),
		"a slow node that is needed": func(c *cluster, calls []call) tally {
			c.setFault(dead, 1)
			return c.afterFault(calls, func() { c.setFault(fault{delay: 300 * ms}, 2) })
		},
		"a network that becomes slow": func(c *cluster, calls []call) tally {
			return c.afterFault(calls, func() { c.setFault(fault{delay: 300 * ms}, 1, 2, 3, 4) })
		},
		"jitter past the deadline": func(c *cluster, calls []call) tally {
			jitter := func() { c.setFault(fault{delay: 200 * ms, jitter: 450 * ms}, 1, 2, 3, 4) }
			return c.offer(load{calls: calls, patience: 500 * ms},
				phase{rate: 40, seconds: 3}, phase{rate: 40, seconds: 30, begin: jitter})[1]
		},
	} {
		t.Run(name, func(t *testing.T) {
			held := noWorseThanWithout(t, tae1, func(c *cluster, cl *client.Client) []tally {
				c.itemCost = ms
				return []tally{run(c, c.calls([]*client.Client{cl}, 1, "default"))}
			})
			if held {
				t.Error("calls were held back")
			}
		})
	}
}

// A trial is one point of TestOneFaultyNodeFailsNoMoreCalls.
type trial struct {
	spare           time.Duration // the distance of the last node
	usage           float64       // the part of the healthy nodes' capacity that is offered
	hasty, patience time.Duration // of two populations of the same size
	hangsUp         bool
	faults          []fault // of the first node, for stepSeconds each
}

const (
	stepSeconds = 4
	trialRate   = 12 // callers a second, of each population
)

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func drawTrial(random *rand.Rand) trial {
	tr := trial{
		spare:   pick(random, 0, 0, 100*ms, 300*ms, 300*ms, 700*ms),
		usage:   pick(random, 0.02, 0.02, 0.3, 0.6, 0.8),
		hasty:   pick(random, 100*ms, 200*ms, 400*ms, 2000*ms),
		hangsUp: random.IntN(3) > 0,
	}
	tr.patience = max(tr.hasty+ms, pick(random, 500*ms, 1000*ms, 2000*ms))

	f := drawFault(random, tr)
	for range 4 {
		tr.faults = append(tr.faults, f)
		if random.IntN(2) == 0 {
			f = drawFault(random, tr)
		}
	}
	return tr
}

// drawFault prefers delays near those at which a client changes its mind.
func drawFault(random *rand.Rand, tr trial) fault {
	threshold := pick(random, 0, tr.spare, tr.spare, tr.hasty, tr.patience, 3*time.Second)
	return fault{
		delay:    time.Duration(float64(threshold) * (0.7 + 0.5*random.Float64())),
		jitter:   pick(random, 0, 0, tr.hasty, 2*tr.patience),
		slowdown: pick(random, 0, 0, 0, 4, 30),
		hung:     random.IntN(8) == 0,
		mute:     random.IntN(4) == 0,
		claims:   pick(random, 0, 0, 100*ms, tr.patience, time.Hour),
	}
}

// run returns what became of both populations, from the first fault on.
func (tr trial) run(c *cluster, cl *client.Client) []tally {
	c.machines[c.suite.nodes-1].setDistance(tr.spare)
	c.itemCost = time.Duration(tr.usage * float64(time.Second) / (2 * trialRate))
	calls := c.calls([]*client.Client{cl}, 1, "default")

	phases := []phase{{rate: trialRate, seconds: 2}}
	for _, f := range tr.faults {
		phases = append(phases, phase{rate: trialRate, seconds: stepSeconds, begin: func() { c.setFault(f, 1) }})
	}
	wait := c.beside(load{calls: calls, patience: tr.hasty, hangsUp: tr.hangsUp},
		phase{rate: trialRate, seconds: 2}, phase{rate: trialRate, seconds: stepSeconds * len(tr.faults)})
	got := c.offer(load{calls: calls, patience: tr.patience, hangsUp: tr.hangsUp}, phases...)

	var patient tally
	for _, part := range got[1:] {
		patient.arrived += part.arrived
		patient.failed += part.failed
	}
	return []tally{patient, wait()[1]}
}

// A seeded search over the delays and false statements of one node, with near and distant spares.
func TestOneFaultyNodeFailsNoMoreCalls(t *testing.T) {
	for _, s := range suites {
		count := *trials
		if s.name == tae3.name { // whose arithmetic takes far longer
			count /= 4
		}
		if testing.Short() {
			count /= 8
		}
		for seed := range uint64(count) {
			t.Run(fmt.Sprint(s.name, "/", seed), func(t *testing.T) {
				tr := drawTrial(rand.New(rand.NewPCG(seed, uint64(s.nodes))))
				if noWorseThanWithout(t, s, tr.run) {
					t.Logf("%+v", tr)
				}
			})
		}
	}
}
