package p2p

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peerstore"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/tae/tae/internal/testing/testtier"
)

var memFor = flag.Duration("mem-for", 0, "how long TestMemory runs; default 500ms, in the long tier 2s")

// answerTo is a function of a request alone: its hash, repeated.
func answerTo(req []byte) []byte {
	h := sha256.Sum256(req)
	return bytes.Repeat(h[:], 1+len(req)/16)
}

// Requests are cancelled, and streams and connections end at any moment. All other
// requests and answers stay correct.
func TestMemory(t *testing.T) {
	for _, quic := range []bool{false, true} {
		name := "tcp"
		if quic {
			name = "quic"
		}
		t.Run(name, func(t *testing.T) { testMemory(t, quic) })
	}
}

func testMemory(t *testing.T, quic bool) {
	var handled, cancelled, changed atomic.Int64
	var up sync.Map // of those who give up
	handler := func(ctx context.Context, _ Caller, req []byte) []byte {
		before := sha256.Sum256(req)
		if len(req) > 0 {
			switch req[0] % 4 {
			case 0:
				time.Sleep(time.Duration(req[0]) * 10 * time.Microsecond) // goes on after its caller went away
			case 1:
				select {
				case <-ctx.Done():
					cancelled.Add(1)
				case <-time.After(time.Duration(req[0]) * 20 * time.Microsecond):
				}
			}
		}
		if sha256.Sum256(req) != before {
			changed.Add(1)
		}
		handled.Add(1)
		answer := answerTo(req)
		if give, ok := up.Load(before); ok { // its caller gives up as the answer comes
			time.AfterFunc(time.Duration(req[1])*time.Microsecond, give.(context.CancelFunc))
		}
		return answer
	}
	edit := func(cfg *Config) { cfg.QUIC, cfg.MaxConns, cfg.MaxInFlight = quic, 1000, 64 }
	c := newCluster(t, 2, 4, handler, func(cfg *Config) {
		edit(cfg)
		if quic {
			var addrs []string
			for _, a := range cfg.Listen {
				addrs = append(addrs, quicAddr(a))
			}
			cfg.Listen = addrs
		}
	})
	if quic {
		for i := range c.nodes {
			c.nodes[i].Addrs = []string{quicAddr(c.nodes[i].Addrs[0])}
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var all sync.WaitGroup
	var good, failed, resets, dropped atomic.Int64
	all.Go(func() {
		defer stop()
		time.Sleep(cmp.Or(*memFor, testtier.Pick(t, 500*time.Millisecond, 2*time.Second)))
		// On a busy machine it takes longer until anything has happened.
		for end := time.Now().Add(limit); (good.Load() == 0 || resets.Load() == 0) && time.Now().Before(end); {
			time.Sleep(10 * time.Millisecond)
		}
	})
	request := func(r *rand.Rand) []byte {
		size := []int{0, 1, 20, 300, 5000, 50 << 10, 200 << 10}[min(r.IntN(9), 6)]
		if r.IntN(20) != 0 {
			size = min(size, 5000)
		}
		req := make([]byte, size)
		for i := 0; i+8 <= size; i += 8 {
			binary.LittleEndian.PutUint64(req[i:], r.Uint64())
		}
		return req
	}
	call := func(h *Host, r *rand.Rand) {
		req := request(r)
		want := answerTo(req)
		cctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		switch r.IntN(5) {
		case 0:
			time.AfterFunc(time.Duration(r.IntN(2000))*time.Microsecond, cancel)
		case 1:
			cancel()
		case 2, 3:
			if len(req) > 1 {
				h := sha256.Sum256(req)
				up.Store(h, cancel)
				defer up.Delete(h)
			}
		}
		got, err := h.Call(cctx, 1+r.IntN(2), req)
		for i := range req { // the caller's again
			req[i] = 0xa5
		}
		if err != nil {
			failed.Add(1)
			return
		}
		if !bytes.Equal(got, want) {
			t.Errorf("an answer of %d bytes that is not that of the request of %d", len(got), len(req))
		}
		good.Add(1)
		for i := range got {
			got[i] = 0xa5
		}
	}
	for client := range 2 {
		h := c.client(client, edit)
		for w := range 12 {
			all.Go(func() {
				for r := rand.New(rand.NewPCG(uint64(client), uint64(w))); ctx.Err() == nil; {
					call(h, r)
				}
			})
		}
	}
	// Hosts that go away with calls under way.
	all.Go(func() {
		for r := rand.New(rand.NewPCG(5, 5)); ctx.Err() == nil; {
			cfg := Config{Key: c.clients[2], Nodes: c.nodes}
			edit(&cfg)
			h, err := New(cfg)
			if err != nil {
				t.Error(err)
				return
			}
			var calls sync.WaitGroup
			for i := range 8 {
				seed := r.Uint64()
				calls.Go(func() {
					for q, k := rand.New(rand.NewPCG(seed, uint64(i))), 0; k < 10; k++ {
						call(h, q)
					}
				})
			}
			time.Sleep(time.Duration(r.IntN(30)) * time.Millisecond)
			_ = h.Close()
			calls.Wait()
			dropped.Add(1)
		}
	})
	// Streams by hand: frames, cancels, halves of frames, and then a reset or an end at once.
	hand := start(t, func() Config { cfg := Config{Key: c.clients[3]}; edit(&cfg); return cfg }())
	id, err := peerID(c.nodes[0].Key)
	if err != nil {
		t.Fatal(err)
	}
	hand.gate.mu.Lock()
	hand.gate.nodes[id] = Caller{Node: 1}
	hand.gate.mu.Unlock()
	hand.swarm.Peerstore().AddAddr(id, ma.StringCast(c.nodes[0].Addrs[0]), peerstore.PermanentAddrTTL)
	for w := range 4 {
		all.Go(func() {
			for r := rand.New(rand.NewPCG(77, uint64(w))); ctx.Err() == nil; {
				dctx, cancel := context.WithTimeout(ctx, 5*time.Second)
				conn, err := hand.swarm.DialPeer(dctx, id)
				if err != nil {
					cancel()
					if ctx.Err() == nil {
						t.Log(err)
						time.Sleep(10 * time.Millisecond)
					}
					continue
				}
				s, err := (&link{host: hand}).open(dctx, conn, nil)
				cancel()
				if err != nil {
					continue // another goroutine has opened one
				}
				var b []byte
				want := map[uint64][]byte{}
				for k := range uint64(1 + r.IntN(20)) {
					req := request(r)
					f := frame{kind: kindRequest, id: k + 1, millis: uint32(r.IntN(3)) * uint32(r.IntN(1000)), body: req}
					b = f.appendTo(b)
					want[f.id] = answerTo(req)
					if r.IntN(3) == 0 {
						b = (&frame{kind: kindCancel, id: k + 1}).appendTo(b)
					}
					if r.IntN(20) == 0 {
						b = f.appendTo(b) // twice under one id
					}
				}
				if r.IntN(3) == 0 {
					b = b[:r.IntN(len(b))]
				}
				_ = s.SetWriteDeadline(time.Now().Add(time.Second))
				_, _ = s.Write(b)
				switch r.IntN(4) {
				case 0:
					_ = s.Reset()
				case 1:
					_ = s.Close()
				case 2:
					_ = conn.Close()
				case 3:
					_ = s.SetReadDeadline(time.Now().Add(time.Duration(r.IntN(20)) * time.Millisecond))
					for in := newFrameReader(deadlineless{s}, 4<<20, time.Second); ; {
						f, err := in.next()
						if err != nil {
							break
						}
						if f.kind == kindAnswer && !bytes.Equal(f.body, want[f.id]) {
							t.Errorf("by hand: an answer that is not that of request %d", f.id)
						}
						if f.kind == kindAnswer {
							good.Add(1)
						}
					}
					_ = s.Reset()
				}
				resets.Add(1)
			}
		})
	}
	// A node that is shut down and comes back.
	all.Go(func() {
		for r := rand.New(rand.NewPCG(6, 6)); ctx.Err() == nil; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Duration(200+r.IntN(300)) * time.Millisecond):
			}
			if r.IntN(2) == 0 {
				dctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
				_ = c.hosts[1].Drain(dctx)
				cancel()
			}
			_ = c.hosts[1].Close()
			cfg := Config{Key: c.keys[1], Listen: c.nodes[1].Addrs, Self: 2, Nodes: c.nodes, Handler: handler}
			for _, k := range c.clients {
				cfg.Clients = append(cfg.Clients, public(k))
			}
			edit(&cfg)
			for try := 0; ; try++ {
				h, err := New(cfg)
				if err == nil {
					c.hosts[1] = h
					break
				}
				if try > 3000 { // a minute
					t.Error(err)
					return
				}
				time.Sleep(20 * time.Millisecond)
			}
			t.Cleanup(func() { _ = c.hosts[1].Close() })
		}
	})
	all.Wait()
	if changed.Load() > 0 {
		t.Errorf("%d requests changed under their handlers", changed.Load())
	}
	if good.Load() == 0 || resets.Load() == 0 {
		t.Error("nothing happened")
	}
	t.Logf("%d answers good, %d calls failed, %d handled, %d cancelled while handled, %d streams ended by hand, %d hosts dropped", good.Load(), failed.Load(), handled.Load(), cancelled.Load(), resets.Load(), dropped.Load())
}

type deadlineless struct{ network.Stream }

func (deadlineless) SetReadDeadline(time.Time) error { return nil }

func TestOnlyTransientMemoryIsCleared(t *testing.T) {
	var kept [][]byte
	c := newCluster(t, 1, 1, func(_ context.Context, _ Caller, req []byte) []byte {
		answer := bytes.Clone(req)
		kept = append(kept, req, answer)
		return answer
	}, func(cfg *Config) { cfg.Transient = func(req []byte) bool { return req[0] == 't' } })
	cl := c.client(0, nil)
	for _, req := range []string{"keep", "temp"} {
		if got, err := cl.Call(within(t, limit), 1, []byte(req)); string(got) != req {
			t.Fatalf("%q, %v", got, err)
		}
	}
	c.hosts[0].Close() // waits for the handlers
	if got := string(bytes.Join(kept, nil)); got != "keepkeep\x00\x00\x00\x00\x00\x00\x00\x00" {
		t.Errorf("the handler's memory holds %q", got)
	}
}
