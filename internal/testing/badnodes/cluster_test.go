package badnodes

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/compute/jobs"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
)

const (
	nodeCount  = 4
	keysetName = "default"
	clientName = "app"
)

func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func publicOf(name string) config.PublicKey { return config.PublicKey(keyOf(name)[ed25519.SeedSize:]) }

// A cluster is at 2 of 4 and requires full checks. It is no taetest.Cluster, whose nodes do not compute.
type cluster struct {
	members []client.Member
	nodes   []*node.Node

	bad      int                   // the node that gets the fault
	fault    atomic.Pointer[fault] // nil while that node is healthy
	affected atomic.Int64          // requests that have met the fault
}

func newCluster(t *testing.T, bad int) *cluster {
	c := &cluster{bad: bad}
	file := &config.Cluster{Version: 1, Name: "test", Clients: map[string]config.PublicKey{clientName: publicOf(clientName)}}
	for i := 1; i <= nodeCount; i++ {
		name := fmt.Sprint("n", i)
		file.Members = append(file.Members, config.Member{Index: i, Name: name, Key: publicOf(name)})
		c.members = append(c.members, client.Member{Name: name, Key: publicOf(name)})
	}

	dataset, formula := totalOfPrices(t)
	computing := &config.ComputeRights{Write: []config.Hash{dataset.Hash()}, Run: []config.Hash{formula.Hash()}}
	rights := config.PolicyRights{Encrypt: true, Decrypt: true, Compute: computing}
	policy := &config.Policy{Clients: map[string]map[string]config.PolicyRights{clientName: {keysetName: rights}}}
	for _, m := range file.Members {
		sealer, err := store.NewSealer(disk.NewSim(), secret.New([]byte("passphrase")), store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1})
		must.Succeed(t, err)
		n, err := node.New(node.Config{Cluster: file, Policy: policy, Self: m.Index, Key: keyOf(m.Name), Sealer: sealer, AutoAccept: true,
			RequireFullChecks: []string{config.AnyKeyset}, Logger: zap.NewNop(), Operations: jobs.Operations()})
		must.Succeed(t, err)
		c.nodes = append(c.nodes, n)
	}

	var running sync.WaitGroup
	for i, n := range c.nodes {
		running.Go(func() { n.Run(t.Context(), link{c, protocol.Caller{Key: c.members[i].Key, Node: i + 1}}) })
	}
	t.Cleanup(func() {
		running.Wait()
		time.Sleep(time.Hour) // abandoned requests time out
	})

	modes := []string{"sealed", "layered", "lattice", "recrypt"}
	_, err := c.nodes[0].Create(node.NewKeyset{Name: keysetName, Suite: protocol.SuiteTAE1, Threshold: 2, Modes: modes, Layers: 20})
	must.Succeed(t, err)
	time.Sleep(10 * time.Second)
	return c
}

func (c *cluster) client(t *testing.T, options ...client.Option) *client.Client {
	options = append(options, client.WithMembers(c.members...), client.WithIdentity(keyOf(clientName)),
		client.WithEncryptionChecks(client.ChecksFull), client.WithLogger(slog.New(slog.DiscardHandler)),
		client.WithTransport(link{c, protocol.Caller{Key: protocol.ClientKey(publicOf(clientName))}}))
	cl, err := client.Open(t.Context(), options...)
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, cl.Close()) })
	return cl
}

// A link carries the requests of one caller.
type link struct {
	*cluster
	from protocol.Caller
}

func (l link) Call(ctx context.Context, to int, request []byte) ([]byte, error) {
	latency := 5 * time.Millisecond
	if to == l.bad { // clients prefer the nearest node
		latency = time.Millisecond
	}
	if !ctxio.Sleep(ctx, latency) {
		return nil, ctx.Err()
	}

	handle := func() []byte { return l.nodes[to-1].Handle(ctx, l.from, request) }
	f := l.fault.Load()
	if f == nil || to != l.bad || l.from.Node != 0 || !f.affects(request) {
		return handle(), nil
	}
	l.affected.Add(1)
	return f.respond(ctx, request, handle)
}
