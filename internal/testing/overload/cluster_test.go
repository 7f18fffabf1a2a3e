package overload

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cluster/lanes"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

const (
	// itemCost is the time that a healthy node's core takes for an item, unless a test sets another.
	itemCost = 40 * time.Millisecond
	// timeSlice is how long a request keeps the core before the others get their turn.
	timeSlice = 40 * time.Millisecond
	// workers is the default of a node with one core.
	workers = 8
)

// keys are the clients of the cluster file. Several processes share each.
var keys = []string{"shop", "billing"}

// A suite is a recommended set-up, with the operation that the loads use there.
type suite struct {
	name   string
	option taetest.Option
	nodes  int
	op     protocol.Op
	need   int // responses to op
}

var (
	tae1   = suite{name: "tae1", option: taetest.WithFullChecks(), nodes: 4, op: protocol.OpEncrypt, need: 3}
	tae3   = suite{name: "tae3", option: taetest.WithTAE3(), nodes: 3, op: protocol.OpDecrypt, need: 2}
	suites = []suite{tae1, tae3}
)

// A fault is how a node treats requests on objects. The zero value is a healthy node.
type fault struct {
	name     string
	dead     bool          // also to other requests
	hung     bool          // it never responds
	slowdown int           // of its core
	delay    time.Duration // without the use of its core
	jitter   time.Duration // the most that is added to delay, at random
	waits    bool          // it announces a wait in place of a response
}

var (
	healthy = fault{name: "healthy"}
	dead    = fault{name: "dead", dead: true}
	hung    = fault{name: "hung", hung: true}
	slow    = fault{name: "slow", slowdown: 4}
	waiting = fault{name: "announces waits", waits: true}
)

// speed returns the part of a healthy node's work that a node with this fault does.
func (f fault) speed() float64 {
	if f.dead || f.hung || f.waits {
		return 0
	}
	return 1 / float64(max(1, f.slowdown))
}

// A machine has the real queues of a node in front of a modelled core.
type machine struct {
	distance   time.Duration // the round trip of every request; set it before the first
	fault      atomic.Pointer[fault]
	allowances map[string]*lanes.Allowance           // by key
	inFlight   map[string]*[lanes.Count]atomic.Int64 // likewise

	mu     sync.Mutex
	free   time.Time // when the core has done all that it was given
	random *rand.Rand
}

// draw returns a random time up to limit.
func (m *machine) draw(limit time.Duration) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Duration(m.random.Float64() * float64(limit))
}

// occupy gives the core a job that cannot be interrupted, and returns when that will end.
func (m *machine) occupy(d time.Duration) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := time.Now(); m.free.Before(now) {
		m.free = now
	}
	m.free = m.free.Add(d)
	return m.free
}

// compute shares the core with the other requests that have a worker, as goroutines do.
func (m *machine) compute(d time.Duration) {
	for ; d > 0; d -= timeSlice {
		time.Sleep(time.Until(m.occupy(min(d, timeSlice))))
	}
}

type cluster struct {
	*scenarios.Cluster
	t        *testing.T
	suite    suite
	machines []*machine
	handlers sync.WaitGroup
	items    atomic.Int64                      // that all nodes together have worked on
	limited  atomic.Pointer[protocol.KeysetID] // a keyset for which all nodes announce waits

	// A test may change these before it makes its clients.
	itemCost, requestCost time.Duration
	oneLane               bool // at the nodes, as before 0.15.0
}

// simulate runs a test on a virtual clock, with a new cluster.
func simulate(t *testing.T, s suite, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		options := []taetest.Option{s.option, taetest.WithModes("sealed")}
		for _, key := range keys {
			options = append(options, taetest.WithClient(key, taetest.Rights{Encrypt: true, Decrypt: true, Rotate: true}))
		}
		c := &cluster{Cluster: scenarios.NewCluster(t, s.nodes, 2, options...), t: t, suite: s, itemCost: itemCost}
		for i := range s.nodes {
			m := &machine{allowances: map[string]*lanes.Allowance{}, inFlight: map[string]*[lanes.Count]atomic.Int64{}}
			m.random = rand.New(rand.NewPCG(2, uint64(i)))
			m.fault.Store(&healthy)
			pool := lanes.NewWorkers(workers, 1)
			for _, key := range keys {
				m.allowances[key] = pool.NewAllowance()
				m.inFlight[key] = new([lanes.Count]atomic.Int64)
			}
			c.machines = append(c.machines, m)
		}

		t.Cleanup(func() {
			time.Sleep(5 * time.Second) // some requests outlast their call
			c.handlers.Wait()
		})
		test(c)
	})
}

// inBothSuites calls simulate in a subtest for each suite.
func inBothSuites(t *testing.T, test func(*cluster)) {
	for _, s := range suites {
		t.Run(s.name, func(t *testing.T) { simulate(t, s, test) })
	}
}

func (c *cluster) setFault(f fault, nodes ...int) {
	for _, node := range nodes {
		c.machines[node-1].fault.Store(&f)
	}
}

// pause stops all cores, as a migration of their virtual machines would.
func (c *cluster) pause(d time.Duration) {
	for _, m := range c.machines {
		m.occupy(d)
	}
}

// capacity returns the single calls a second that the nodes can serve if they waste nothing.
func (c *cluster) capacity() float64 {
	var cores float64
	for _, m := range c.machines {
		cores += m.fault.Load().speed()
	}
	return cores / (c.itemCost + c.requestCost).Seconds() / float64(c.suite.need)
}

// processes returns so many clients, each with connections of its own.
func (c *cluster) processes(count int, options ...client.Option) (clients []*client.Client) {
	for i := range count {
		l := &link{cluster: c, key: keys[i%len(keys)], slots: make([][lanes.Count]chan struct{}, c.suite.nodes)}
		for node := range l.slots {
			for lane := range lanes.Count {
				l.slots[node][lane] = make(chan struct{}, p2p.DefaultInFlight)
			}
		}
		own := []client.Option{client.WithTransport(l), client.WithLogger(slog.New(slog.DiscardHandler))}
		clients = append(clients, c.Client(l.key, append(own, options...)...))
	}
	return clients
}

// tenants creates so many keysets, and returns their names.
func (c *cluster) tenants(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint("tenant-", i))
		c.Create(names[i])
	}
	return names
}

// A link is the transport of one process. Like package p2p, it bounds the requests in flight at both
// ends. A node drops an abandoned request from its queue, but finishes one that it has begun.
type link struct {
	*cluster
	key   string
	slots [][lanes.Count]chan struct{} // by node
}

func (l *link) Call(ctx context.Context, to int, request []byte) ([]byte, error) {
	lane := lanes.Of(request)
	slots := l.slots[to-1][lane]
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	m := l.machines[to-1]
	summary, onObjects := protocol.GlanceAt(request)
	f := *m.fault.Load()
	if !onObjects {
		f = fault{dead: f.dead}
	} else if limited := l.limited.Load(); limited != nil && *limited == summary.Keyset {
		f.waits = true
	}
	switch {
	case !ctxio.Sleep(ctx, time.Millisecond+m.distance+f.delay+m.draw(f.jitter)), f.hung:
		<-ctx.Done()
		return nil, ctx.Err()
	case f.dead:
		return nil, p2p.ErrUnreachable
	case f.waits:
		return (&protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: 300}).Append(nil), nil
	}

	if l.oneLane {
		lane = lanes.Ordinary
	}
	inFlight := &m.inFlight[l.key][lane]
	if inFlight.Add(1) > p2p.DefaultInFlight {
		inFlight.Add(-1)
		return nil, p2p.ErrBusy
	}
	cost := 100 * time.Microsecond
	if onObjects {
		cost = (l.requestCost + time.Duration(summary.Items)*l.itemCost) * time.Duration(max(1, f.slowdown))
	}
	computed := make(chan struct{})
	l.handlers.Go(func() {
		defer inFlight.Add(-1)
		worker, ok := m.allowances[l.key].Acquire(ctx, lane)
		if !ok {
			return
		}
		defer worker.Release()
		l.items.Add(int64(summary.Items))
		m.compute(cost)
		close(computed)
	})

	select {
	case <-computed:
		return l.Node(to).Handle(ctx, protocol.Caller{Key: protocol.ClientKey(l.Config.Clients[l.key])}, request), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
