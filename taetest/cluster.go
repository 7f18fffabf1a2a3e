// Package taetest gives a test a whole cluster in one call: n nodes with real keys
// and the real protocol, on a simulated network and simulated disks, in the test's
// own process.
//
//	func TestMine(t *testing.T) {
//		cluster := taetest.NewCluster(t, 5, 3)
//		k := cluster.Client("app").Keyset("default")
//		object, err := k.Encrypt(t.Context(), []byte("m"), nil)
//		...
//	}
//
// Inside testing/synctest latencies and timeouts cost no real time. The keys of such
// a cluster are stored nowhere and sealed under a known passphrase: it is for tests
// only.
package taetest

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/archives"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
)

// Rights are a client's rights under every keyset.
type Rights struct{ Encrypt, Decrypt, Rotate bool }

// An Option changes a cluster before it starts.
type Option func(*Cluster)

// WithClient adds a client. Without it there is one, "app", with all rights.
func WithClient(name string, r Rights) Option {
	return func(c *Cluster) { c.rights[name] = r }
}

// WithSeed sets the seed of the simulated network; default 1.
func WithSeed(seed uint64) Option { return func(c *Cluster) { c.seed = seed } }

// WithoutKeyset leaves out the keyset "default".
func WithoutKeyset() Option { return func(c *Cluster) { c.keyset = "" } }

// WithTAE3 makes keysets of the public-key suite.
func WithTAE3() Option { return func(c *Cluster) { c.suite = protocol.SuiteTAE3 } }

// WithModes sets the modes of keysets. The default is sealed and layered for TAE1, and sealed
// for TAE3, which ignores modes other than layered.
func WithModes(modes ...string) Option { return func(c *Cluster) { c.modes = modes } }

// WithStrictStart makes every node wait at each start until the other members agree.
func WithStrictStart() Option { return func(c *Cluster) { c.strict = true } }

// WithMembers makes keysets whose members are these nodes, not all.
func WithMembers(nodes ...int) Option { return func(c *Cluster) { c.members = nodes } }

// WithMinThreshold sets the clients' minimum threshold; see client.WithMinThreshold.
func WithMinThreshold(t int) Option { return func(c *Cluster) { c.minThreshold = t } }

func withLimits(l config.PolicyLimits) Option { return func(c *Cluster) { c.limits = &l } }

func withLayers(n int) Option { return func(c *Cluster) { c.layers = n } }

func withKeyset(name string) Option { return func(c *Cluster) { c.keyset = name } }

func withKeysOf(other *Cluster) Option { return func(c *Cluster) { c.keysOf = other } }

// WithMinEpochAge sets the age that an epoch must have before the nodes take part in the
// next one without an order.
func WithMinEpochAge(d time.Duration) Option { return func(c *Cluster) { c.minEpochAge = d } }

// WithAudit makes the nodes keep audit records, in subdirectories of dir with the nodes'
// names.
func WithAudit(dir string) Option { return func(c *Cluster) { c.audit = dir } }

// WithManualAccept makes proposals wait until they are accepted at each Node. Like Node,
// it is for this repository's own tests.
func WithManualAccept() Option { return func(c *Cluster) { c.auto = false } }

// WithMetrics makes the nodes keep metrics, as they do when their configuration has an
// operations port.
func WithMetrics() Option { return func(c *Cluster) { c.metrics = true } }

// A Cluster is n nodes in this process. Its methods are safe for concurrent use.
type Cluster struct {
	// Network carries all messages; faults are set there.
	Network *netsim.Network

	t            testing.TB
	n, th        int
	seed         uint64
	auto         bool
	suite        protocol.Suite
	keyset       string
	members      []int // of keysets
	minThreshold int
	strict       bool
	fullChecks   func(i int) []string // a node's require_full_checks
	minEpochAge  time.Duration
	minWait      time.Duration
	rotation     config.Rotation
	backups      func(i int) *archives.Settings
	layers       int
	modes        []string // nil: the suite's default
	metrics      bool
	limits       *config.PolicyLimits
	audit        string
	unrecorded   bool     // encryption is allowed when the record cannot be written
	keysOf       *Cluster // the cluster whose node and client keys this one uses
	log          *zap.Logger
	rights       map[string]Rights
	keys         map[string]ed25519.PrivateKey
	config       *config.Cluster

	mu    sync.Mutex
	nodes []*member // index 0 unused
}

type member struct {
	key    ed25519.PrivateKey
	disk   *disk.Sim
	backup *archives.Settings
	node   *node.Node
	record *audit.Log
	cancel context.CancelFunc
	done   chan struct{}
	clock  atomic.Int64 // how far the node's date is ahead, in ns
}

func (m *member) wall() time.Time { return time.Now().Add(time.Duration(m.clock.Load())) }

var passphrase = []byte("known passphrase of taetest")

// NewCluster starts n nodes with threshold t and, unless told otherwise, makes the
// keyset "default". Everything is stopped when the test ends.
func NewCluster(t testing.TB, n, threshold int, opts ...Option) *Cluster {
	t.Helper()
	c := &Cluster{t: t, n: n, th: threshold, seed: 1, auto: true, suite: protocol.SuiteTAE1, layers: 20, keyset: "default", log: zap.NewNop(), rights: map[string]Rights{},
		keys: map[string]ed25519.PrivateKey{}, nodes: make([]*member, n+1)}
	for _, opt := range opts {
		opt(c)
	}
	if len(c.rights) == 0 {
		c.rights["app"] = Rights{true, true, true}
	}
	c.Network = netsim.New(c.seed)
	// Without any delay, messages would race with what the test does at the same instant.
	c.Network.SetFaults(netsim.Faults{Latency: 100 * time.Microsecond})
	c.config = &config.Cluster{Version: 1, Name: "test", Clients: map[string]config.PublicKey{}}
	for name := range c.rights {
		pub, key := newKey(t)
		if c.keysOf != nil {
			pub, key = c.keysOf.config.Clients[name], c.keysOf.keys[name]
		}
		c.keys[name], c.config.Clients[name] = key, pub
	}
	for i := 1; i <= n; i++ {
		pub, key := newKey(t)
		if c.keysOf != nil {
			pub, key = c.keysOf.config.Members[i-1].Key, c.keysOf.nodes[i].key
		}
		c.nodes[i] = &member{key: key, disk: disk.NewSim()}
		if c.backups != nil {
			c.nodes[i].backup = c.backups(i)
		}
		c.config.Members = append(c.config.Members, config.Member{Index: i, Name: fmt.Sprintf("n%d", i), Key: pub, Addrs: []string{"simulated"}})
	}
	for i := 1; i <= n; i++ {
		if _, err := store.NewSealer(c.nodes[i].disk, secret.Copy(passphrase), store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1}); err != nil {
			t.Fatal(err)
		}
		c.Start(i)
	}
	t.Cleanup(func() {
		for i := 1; i <= n; i++ {
			c.Stop(i)
		}
	})
	if c.keyset != "" {
		c.Create(c.keyset)
	}
	return c
}

func newKey(t testing.TB) (config.PublicKey, ed25519.PrivateKey) {
	pub, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	return config.PublicKey(pub), key
}

// Start starts a stopped node from its disk. It waits until the node has asked the other
// members, as nodes do before they serve. If the node does not start, the test fails.
func (c *Cluster) Start(i int) {
	c.t.Helper()
	if err := c.TryStart(i); err != nil {
		c.t.Fatalf("node %d: %v", i, err)
	}
	c.awaitStart(i)
}

// startLimit is longer than a node waits for answers at its start.
const startLimit = 7 * time.Second

func (c *Cluster) awaitStart(i int) {
	for begun := time.Now(); time.Since(begun) < startLimit; time.Sleep(2 * time.Millisecond) {
		if !slices.ContainsFunc(c.Node(i).List(), func(k node.KeysetInfo) bool { return k.Kind == keystate.Starting }) {
			return
		}
	}
}

// TryStart is Start, but returns the error.
func (c *Cluster) TryStart(i int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.nodes[i]
	sealer, err := store.OpenSealer(m.disk, secret.Copy(passphrase))
	if err != nil {
		return err
	}
	record, err := c.openAudit(i)
	if err != nil {
		return err
	}
	m.record = record
	var metrics *node.Metrics
	if c.metrics {
		metrics = node.NewMetrics("test")
	}
	var fullChecks []string
	if c.fullChecks != nil {
		fullChecks = c.fullChecks(i)
	}
	m.node, err = node.New(node.Config{StrictStart: c.strict, RequireFullChecks: fullChecks, Metrics: metrics, Audit: record, EncryptWithoutAudit: c.unrecorded, Cluster: c.config, Policy: c.policy(), Self: i, Key: m.key, Sealer: sealer,
		Wall: m.wall, AutoAccept: c.auto, MinEpochAge: c.minEpochAge, MinWait: c.minWait, Rotation: c.rotation, Backup: m.backup, Software: "taetest", Logger: c.log.Named(fmt.Sprintf("n%d", i))})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel, m.done = cancel, make(chan struct{})
	n := m.node
	handler := func(ctx context.Context, from netsim.Caller, req []byte) []byte {
		return n.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
	}
	c.Network.AddNode(i, c.config.Members[i-1].Key, handler)
	conn := c.Network.Dial(netsim.Caller{Key: c.config.Members[i-1].Key, Node: i})
	go func() {
		defer close(m.done)
		n.Run(ctx, conn)
	}()
	return nil
}

// openAudit opens a node's audit record, or returns nil if the cluster has none.
func (c *Cluster) openAudit(i int) (*audit.Log, error) {
	if c.audit == "" {
		return nil, nil
	}
	return audit.Open(filepath.Join(c.audit, fmt.Sprintf("n%d", i)), fmt.Sprintf("n%d", i), 0)
}

func (c *Cluster) policy() *config.Policy {
	p := &config.Policy{Version: 1, Clients: map[string]map[string]config.PolicyRights{}}
	for name, r := range c.rights {
		p.Clients[name] = map[string]config.PolicyRights{}
		for _, keyset := range []string{"default", c.keyset} {
			p.Clients[name][keyset] = config.PolicyRights{Encrypt: r.Encrypt, Decrypt: r.Decrypt, Rotate: r.Rotate, Limits: c.limits}
		}
	}
	return p
}

// Stop stops a node as a crash would, without telling anybody. If the node is stopped
// already, it does nothing.
func (c *Cluster) Stop(i int) {
	c.mu.Lock()
	m := c.nodes[i]
	cancel, done := m.cancel, m.done
	m.cancel = nil
	c.mu.Unlock()
	if cancel == nil {
		return
	}
	c.Network.Crash(i)
	cancel()
	<-done
	if m.record != nil {
		m.record.Close()
	}
}

// Disk returns a node's simulated disk. It is for this repository's own tests: the type
// is internal and may change at any time.
func (c *Cluster) Disk(i int) *disk.Sim { return c.nodes[i].disk }

// ReplaceDisk gives a stopped node another disk, for example what a crash left of its
// own. Like Disk, it is for this repository's own tests.
func (c *Cluster) ReplaceDisk(i int, d *disk.Sim) { c.nodes[i].disk = d }

// SetClock sets how far a node's date is ahead of the others'. Its timers are not
// affected.
func (c *Cluster) SetClock(i int, ahead time.Duration) { c.nodes[i].clock.Store(int64(ahead)) }

// Node returns the running node, for administration. Like Disk, it is for this
// repository's own tests.
func (c *Cluster) Node(i int) *node.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[i].node
}

// Propose proposes a keyset at node 1, or at the first member.
func (c *Cluster) Propose(name string) error {
	k := node.NewKeyset{Name: name, Suite: c.suite, Threshold: c.th, Members: names(c.members), Modes: []string{"sealed"}}
	switch {
	case c.suite == protocol.SuiteTAE1 && c.modes != nil:
		k.Modes = c.modes
	case c.suite == protocol.SuiteTAE1, slices.Contains(c.modes, "layered"):
		k.Modes, k.Layers = append(k.Modes, "layered"), c.layers
	}
	at := 1
	if len(c.members) > 0 {
		at = c.members[0]
	}
	_, err := c.Node(at).Create(k)
	return err
}

// names returns the names of the nodes with these numbers.
func names(nodes []int) (list []string) {
	for _, i := range nodes {
		list = append(list, fmt.Sprintf("n%d", i))
	}
	return list
}

// ProposeReshare proposes at the first of the given nodes to share the keys of a keyset
// among them. It accepts the proposal at the others when it arrives there.
func (c *Cluster) ProposeReshare(name string, threshold int, nodes ...int) (generation uint32, err error) {
	k, err := c.Node(nodes[0]).Reshare(name, node.NewSharing{Members: names(nodes), Threshold: threshold, LeaversGone: true})
	if err != nil {
		return 0, err
	}
	for _, i := range nodes[1:] {
		for deadline := time.Now().Add(time.Minute); !c.accept(i, name, k.Attempt); time.Sleep(5 * time.Millisecond) {
			if time.Now().After(deadline) {
				return 0, fmt.Errorf("node %d sees no proposal", i)
			}
		}
	}
	return k.Generation, nil
}

// Rotate makes the next epoch of a keyset and waits until every member serves it.
func (c *Cluster) Rotate(name string) (epoch uint16) {
	c.t.Helper()
	k, err := c.Node(1).Rotate(name)
	if err != nil {
		c.t.Fatal(err)
	}
	for i := 1; i <= c.n; i++ {
		if err := c.AwaitEpoch(i, name, k.Epoch, time.Minute); err != nil {
			c.t.Fatal(err)
		}
	}
	return k.Epoch
}

// AwaitEpoch waits until a node serves an epoch as the active one.
func (c *Cluster) AwaitEpoch(i int, name string, epoch uint16, limit time.Duration) error {
	for deadline := time.Now().Add(limit); ; time.Sleep(5 * time.Millisecond) {
		state := c.epochState(i, name, epoch)
		if keystate.Parse(state) == keystate.Active {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("node %d: epoch %d of keyset %s is %q", i, epoch, name, state)
		}
	}
}

// epochState returns the state of an epoch at a node.
func (c *Cluster) epochState(i int, name string, epoch uint16) (state string) {
	for _, k := range c.Node(i).List() {
		if k.Name == name && k.Epoch == epoch {
			state = k.State
		}
	}
	return state
}

// accept accepts a proposal at a node, unless it was accepted already.
func (c *Cluster) accept(i int, name string, attempt uint16) bool {
	for _, k := range c.Node(i).List() {
		if k.Name == name && k.Attempt == attempt && k.Kind == keystate.Proposed {
			if _, err := c.Node(i).AcceptFrom(k.Proposer, name, true); err == nil {
				return true
			}
		}
	}
	done, latest := false, uint16(0)
	for _, k := range c.Node(i).List() {
		if k.Name == name && k.Epoch >= latest {
			done = k.Attempt == attempt && k.Kind != keystate.Proposed || done && k.Epoch == latest
			latest = k.Epoch
		}
	}
	return done
}

// acceptAny accepts any pending proposal for the keyset at a node, whoever made it.
func (c *Cluster) acceptAny(i int, name string, leaversGone bool) (node.KeysetInfo, error) {
	k, err := c.Node(i).Accept(name, leaversGone)
	if !errors.Is(err, node.ErrUsage) {
		return k, err
	}
	for _, k := range c.Node(i).List() {
		if k.Name == name && k.Kind == keystate.Proposed {
			return c.Node(i).AcceptFrom(k.Proposer, name, leaversGone)
		}
	}
	return k, err
}

// Reshare is ProposeReshare, and waits until all of the nodes serve the new generation.
func (c *Cluster) Reshare(name string, threshold int, nodes ...int) {
	c.t.Helper()
	generation, err := c.ProposeReshare(name, threshold, nodes...)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, i := range nodes {
		if err := c.AwaitGeneration(i, name, generation, time.Minute); err != nil {
			c.t.Fatal(err)
		}
	}
}

// Create makes a keyset and waits until every node serves it.
func (c *Cluster) Create(name string) {
	c.t.Helper()
	if err := c.Propose(name); err != nil {
		c.t.Fatal(err)
	}
	for _, i := range c.members { // auto_accept accepts only keysets of all nodes
		for deadline := time.Now().Add(time.Minute); !c.accept(i, name, 1) && time.Now().Before(deadline); {
			time.Sleep(5 * time.Millisecond)
		}
	}
	for i := 1; i <= c.n; i++ {
		if len(c.members) > 0 && !slices.Contains(c.members, i) {
			continue
		}
		if err := c.Await(i, name, time.Minute); err != nil {
			c.t.Fatal(err)
		}
	}
}

// Await waits until a node serves a keyset.
func (c *Cluster) Await(i int, name string, limit time.Duration) error {
	return c.AwaitGeneration(i, name, 0, limit)
}

// AwaitGeneration waits until a node serves a keyset's generation or a later one.
func (c *Cluster) AwaitGeneration(i int, name string, generation uint32, limit time.Duration) error {
	for deadline := time.Now().Add(limit); ; time.Sleep(5 * time.Millisecond) {
		state := "unknown"
		for _, k := range c.Node(i).List() {
			if k.Name == name {
				if state = k.State; k.Serving && k.Generation >= generation {
					return nil
				}
			}
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("node %d does not serve keyset %s: %s", i, name, state)
		}
	}
}

// Client returns the client of the cluster with this name. It is closed when the test
// ends. opts are applied after the options that connect the client.
func (c *Cluster) Client(name string, opts ...client.Option) *client.Client {
	c.t.Helper()
	key, ok := c.keys[name]
	if !ok {
		c.t.Fatalf("taetest: no client named %s", name)
	}
	var members []client.Member
	for _, m := range c.config.Members {
		members = append(members, client.Member{Name: m.Name, Key: m.Key, Addrs: m.Addrs})
	}
	conn := c.Network.Dial(netsim.Caller{Key: [32]byte(key.Public().(ed25519.PublicKey))})
	if c.minThreshold > 0 {
		opts = append(opts, client.WithMinThreshold(c.minThreshold))
	}
	cl, err := client.Open(context.Background(), append([]client.Option{client.WithMembers(members...), client.WithIdentity(key),
		client.WithTransport(conn)}, opts...)...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { cl.Close() })
	return cl
}
