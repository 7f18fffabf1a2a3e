//go:build system

package overload

import (
	"testing"
	"time"
)

const (
	processes = 8
	// onset is the seconds in which twice the capacity fills the queues, and their first calls are lost.
	onset = 10
	// settling is the seconds after a disturbance within which the normal rate must return.
	settling = 5
)

// TestLoads crosses the suites, the loads and the faults of one node.
func TestLoads(t *testing.T) {
	loads := []struct {
		name string
		run  func(*cluster)
	}{
		{"steady", func(c *cluster) { sweep(c, "default") }},
		{"tenants", func(c *cluster) { sweep(c, c.tenants(24)...) }},
		{"burst", func(c *cluster) { recovers(c, 0, burst(c)) }},
		{"pause", func(c *cluster) { recovers(c, 0, pause(c)) }},
		{"retries", func(c *cluster) { recovers(c, 2, burst(c), pause(c)) }},
		{"batches", besideBatches},
	}
	crossed := suites
	if testing.Short() { // with the race detector, under which tae3's arithmetic would take ten minutes
		crossed = []suite{tae1}
	}
	for _, s := range crossed {
		for _, l := range loads {
			for _, f := range []fault{healthy, dead, slow, waiting} {
				t.Run(s.name+"/"+l.name+"/"+f.name, func(t *testing.T) {
					simulate(t, s, func(c *cluster) {
						c.setFault(f, 1)
						l.run(c)
					})
				})
			}
		}
	}
}

// sweep offers half, twice and five times the capacity, and then half again.
func sweep(c *cluster, keysets ...string) {
	capacity := c.capacity()
	span := 15
	if c.machines[0].fault.Load().speed() > 0 { // clients have a choice of nodes, so the rate varies more
		span = 45
	}
	got := c.offer(load{calls: c.calls(c.processes(processes), 1, keysets...)},
		phase{rate: capacity / 2, seconds: 5},
		phase{rate: 2 * capacity, seconds: onset}, phase{rate: 2 * capacity, seconds: span},
		phase{rate: 5 * capacity, seconds: span},
		phase{rate: capacity / 2, seconds: settling}, phase{rate: capacity / 2, seconds: 8})

	c.servesAll("before", got[0])
	c.keepsServing("at 2 times", got[2], capacity)
	c.keepsServing("at 5 times", got[3], capacity)
	c.isNormal("afterwards", got[5])
}

// normal is the part of the capacity that is offered before and after a disturbance.
const normal = 0.7

func burst(c *cluster) phase { return phase{rate: 3 * c.capacity(), seconds: 5} }

func pause(c *cluster) phase {
	return phase{rate: normal * c.capacity(), seconds: 10, begin: func() { c.pause(10 * time.Second) }}
}

// recovers checks that the normal rate has returned five seconds after a disturbance.
func recovers(c *cluster, retries int, disturbances ...phase) {
	l := load{calls: c.calls(c.processes(processes), 1, "default"), retries: retries}
	rate := normal * c.capacity()
	rounds := 1
	if c.machines[0].fault.Load().slowdown > 0 { // clients try a slow node again every ten seconds, so the rate varies more
		rounds = 3
	}

	for _, disturbance := range disturbances {
		var afterwards tally
		for round := range rounds {
			c.seed = uint64(round)
			got := c.offer(l, phase{rate: rate, seconds: 3}, disturbance, phase{rate: rate, seconds: settling},
				phase{rate: rate, seconds: 8}, phase{rate: rate, seconds: 5})
			afterwards.arrived += got[3].arrived
			afterwards.failed += got[3].failed
			c.servesAll("in the end", got[4])
		}
		c.isNormal("afterwards", afterwards)
	}
}

// besideBatches has an export keep the nodes busy, through the same process as some single calls.
func besideBatches(c *cluster) {
	clients := c.processes(2)
	singles := c.calls(clients, 1, "default")
	export := c.loop(12, c.calls(clients[:1], 32, "default"))
	got := c.offer(load{calls: singles}, phase{rate: c.capacity() / 10, seconds: 20})

	c.servesAll("single calls", got[0])
	c.servesAll("batches", export())
}
