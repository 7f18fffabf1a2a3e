//go:build system

package requests

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
)

// The same over the real transport: nodes whose hosts are shut down and come back, and clients
// that go away with their requests under way.
func TestMemoryTransport(t *testing.T) {
	const n = 4
	c := scenarios.NewCluster(t, n, 2)
	key := c.Keys["app"]
	var peers []p2p.Peer
	var members []client.Member
	for i := 1; i <= n; i++ {
		ports, release, err := loopback.FreePorts(1)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(release)
		addr := fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", ports[0])
		m := c.Config.Members[i-1]
		peers = append(peers, p2p.Peer{Index: i, Name: m.Name, Key: ed25519.PublicKey(m.Key[:]), Addrs: []string{addr}})
		members = append(members, client.Member{Name: m.Name, Key: m.Key, Addrs: []string{addr}})
	}
	host := func(i int) (*p2p.Host, error) {
		return p2p.New(p2p.Config{Key: c.Nodes[i].Key, Listen: peers[i-1].Addrs, Self: i, Nodes: peers, Clients: []ed25519.PublicKey{key.Public().(ed25519.PublicKey)},
			MaxConns: 500, Transient: node.Transient, Handler: func(ctx context.Context, from p2p.Caller, req []byte) []byte {
				return c.Node(i).Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
			}})
	}
	hosts := make([]*p2p.Host, n+1)
	for i := 1; i <= n; i++ {
		var err error
		if hosts[i], err = host(i); err != nil {
			t.Fatal(err)
		}
	}
	defer func() {
		for _, h := range hosts[1:] {
			h.Close()
		}
	}()
	open := func(opts ...client.Option) *client.Client {
		cl, err := client.Open(context.Background(), append([]client.Option{client.WithMembers(members...), client.WithIdentity(key)}, opts...)...)
		if err != nil {
			t.Fatal(err)
		}
		return cl
	}
	m := &memory{t: t, pads: map[[32]byte]uint64{weak(0): 1 << 62, weak(0xdb): 1 << 61, weak(0xa5): 1 << 60}, stat: map[string]int{}, errs: map[string]int{}}
	copy(m.key[:], key.Public().(ed25519.PublicKey))
	for _, opts := range [][]client.Option{nil, nil, {client.WithoutGrouping()}} {
		cl := open(opts...)
		defer cl.Close()
		m.ks = append(m.ks, cl.Keyset("default"))
	}
	m.ks = append(m.ks, m.ks[0].CrossChecked())
	begun := time.Now()
	ctx, stop := context.WithTimeout(t.Context(), memoryDuration(t))
	defer stop()
	var all sync.WaitGroup
	var closed, restarts atomic.Int64
	for i := range *memWorkers {
		all.Go(func() {
			for r := rand.New(rand.NewPCG(*memSeed, uint64(1000+i))); ctx.Err() == nil && !t.Failed(); {
				m.step(r)
			}
		})
	}
	all.Go(func() { // clients that are closed with calls under way
		for r := rand.New(rand.NewPCG(*memSeed, 3)); ctx.Err() == nil && !t.Failed(); {
			cl := open()
			sub := &memory{t: t, key: m.key, ks: []*client.Keyset{cl.Keyset("default")}, pads: m.pads, stat: map[string]int{}, errs: map[string]int{}}
			sub.number.Store(1<<40 + uint64(closed.Load())<<20)
			sub.pads = map[[32]byte]uint64{weak(0): 1 << 62, weak(0xdb): 1 << 61}
			var calls sync.WaitGroup
			for i := range 6 {
				seed := r.Uint64()
				calls.Go(func() {
					q := rand.New(rand.NewPCG(seed, uint64(i)))
					for range 10 {
						sub.step(q)
					}
				})
			}
			time.Sleep(20*time.Millisecond + time.Duration(r.IntN(60))*time.Millisecond)
			cl.Close()
			calls.Wait()
			closed.Add(1)
			m.mu.Lock()
			for p, k := range sub.pads {
				if before, again := m.pads[p]; again && k < 1<<60 {
					t.Errorf("messages %d and %d are encrypted under one secret", before, k)
				}
				m.pads[p] = k
			}
			m.kept = append(m.kept, sub.kept...)
			m.mu.Unlock()
		}
	})
	all.Go(func() { // nodes that are shut down, and come back
		for r := rand.New(rand.NewPCG(*memSeed, 4)); ctx.Err() == nil; {
			sleepFor(ctx, time.Duration(200+r.IntN(500))*time.Millisecond)
			i := 1 + r.IntN(n)
			if r.IntN(2) == 0 {
				d, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
				_ = hosts[i].Drain(d)
				cancel()
			}
			hosts[i].Close()
			sleepFor(ctx, time.Duration(r.IntN(100))*time.Millisecond)
			for try := 0; ; try++ {
				h, err := host(i)
				if err == nil {
					hosts[i] = h
					break
				}
				if try == 50 {
					t.Error(err)
					return
				}
				time.Sleep(20 * time.Millisecond)
			}
			restarts.Add(1)
		}
	})
	all.Wait()
	took := time.Since(begun)
	time.Sleep(300 * time.Millisecond)
	m.finish(took, fmt.Sprintf("%d clients closed, %d hosts restarted", closed.Load(), restarts.Load()))
}
