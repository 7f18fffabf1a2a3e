//go:build system

package requests

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// faults changes what goes wrong until ctx ends. At most one node lies, of 5 with t = 2
// or 3; encryptions are lied to only where crossed.
func (m *memory) faults(ctx context.Context, c *scenarios.Cluster, n int) {
	r := rand.New(rand.NewPCG(*memSeed, 99))
	var last sync.Map // by node: an earlier answer to a decryption
	for ctx.Err() == nil {
		f := netsim.Faults{Latency: time.Duration(r.IntN(400)) * time.Microsecond, Jitter: time.Duration(r.IntN(3000)) * time.Microsecond,
			Duplicate: []float64{0, 0.3, 1}[r.IntN(3)], LoseRequest: []float64{0, 0.02}[r.IntN(2)], LoseAnswer: []float64{0, 0.02}[r.IntN(2)]}
		c.Network.SetFaults(f)
		for i := 1; i <= n; i++ {
			c.Network.Slow(i, 0)
			c.Network.Lie(i, nil)
		}
		slow := 1 + r.IntN(n)
		c.Network.Slow(slow, time.Duration(r.IntN(80))*time.Millisecond)
		liar := 1 + r.IntN(n)
		kind := r.IntN(6)
		if f.LoseRequest+f.LoseAnswer > 0 {
			kind = 2 // with a lie, too few honest answers may be left to tell
		}
		c.Network.Lie(liar, func(req, resp []byte) []byte {
			if op := protocol.RequestOp(req); op != protocol.OpDecrypt {
				if !m.tae3 || op != protocol.OpEncrypt {
					return resp
				}
			}
			m.count("lies", 1)
			switch kind {
			case 0: // an earlier answer, of the same length
				key := [2]int{liar, len(resp)}
				before, _ := last.Swap(key, bytes.Clone(resp))
				if before != nil {
					return before.([]byte)
				}
			case 1:
				resp[len(resp)-1] ^= 1
			case 2:
				return (&protocol.Refusal{Code: protocol.CodeInternal, Text: "no"}).Append(nil)
			case 3:
				return resp[:len(resp)/2]
			case 4:
				for i := 2; i < len(resp); i += 7 {
					resp[i] ^= 0x40
				}
			case 5:
				return nil
			}
			return resp
		})
		if *memCrash && r.IntN(4) == 0 {
			i := 1 + r.IntN(n)
			c.Stop(i)
			sleepFor(ctx, time.Duration(50+r.IntN(150))*time.Millisecond)
			c.Start(i)
		}
		sleepFor(ctx, time.Duration(60+r.IntN(200))*time.Millisecond)
	}
}

func sleepFor(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func runMemory(t *testing.T, n, threshold int, opts ...taetest.Option) {
	c := scenarios.NewCluster(t, n, threshold, opts...)
	m := &memory{t: t, tae3: c.Suite == protocol.SuiteTAE3, pads: map[[32]byte]uint64{weak(0): 1 << 62, weak(0xdb): 1 << 61, weak(0xa5): 1 << 60},
		stat: map[string]int{}, errs: map[string]int{}}
	copy(m.key[:], c.Keys["app"].Public().(ed25519.PublicKey))
	m.ks = append(m.ks, c.Client("app").Keyset("default"), c.Client("app").Keyset("default"), c.Client("app", client.WithoutGrouping()).Keyset("default"))
	if n >= 2*threshold-1 {
		m.ks = append(m.ks, m.ks[0].CrossChecked())
	}
	begun := time.Now()
	ctx, stop := context.WithTimeout(t.Context(), memoryDuration(t))
	defer stop()
	var bg, all sync.WaitGroup
	bg.Go(func() { m.faults(ctx, c, n) })
	bg.Go(func() { // objects move under everything
		for round := 1; ctx.Err() == nil; round++ {
			sleepFor(ctx, memoryDuration(t)/4)
			if ctx.Err() != nil {
				return
			}
			r := rand.New(rand.NewPCG(*memSeed, uint64(round)))
			if round <= 2 && !*memCrash {
				c.Rotate("default")
			}
			m.rotateSome(ctx, r)
		}
	})
	for i := range *memWorkers {
		all.Go(func() {
			for r := rand.New(rand.NewPCG(*memSeed, uint64(1000+i))); ctx.Err() == nil && !t.Failed(); {
				m.step(r)
			}
		})
	}
	all.Wait()
	stop()
	bg.Wait()
	took := time.Since(begun)
	c.Network.SetFaults(netsim.Faults{Latency: 100 * time.Microsecond})
	for i := 1; i <= n; i++ {
		c.Network.Slow(i, 0)
		c.Network.Lie(i, nil)
	}
	// Nodes that crash make no epoch, so objects may have had nowhere to go until now.
	c.Rotate("default")
	m.rotateSome(t.Context(), rand.New(rand.NewPCG(*memSeed, 0)))
	if m.stat["rotated"] == 0 {
		t.Error("no object was moved")
	}
	m.finish(took, c.Network.Counts())
}

func (m *memory) finish(took time.Duration, counts any) {
	t := m.t
	// Everything that was returned is still what it was, and opens to its own message.
	time.Sleep(100 * time.Millisecond)
	for part := range slices.Chunk(m.kept, 100) {
		var items []client.Item
		for _, x := range part {
			if sha256.Sum256(x.object) != x.sum {
				t.Errorf("the object of message %d changed after it was returned", x.n)
			}
			if x.plain != nil && sha256.Sum256(x.plain) != x.psum {
				t.Errorf("the plaintext of message %d changed after it was returned", x.n)
			}
			_, aad := message(x.n)
			items = append(items, client.Item{Data: x.object, AAD: aad})
		}
		results, err := m.ks[0].DecryptBatch(t.Context(), items)
		if err != nil {
			t.Fatal(err)
		}
		for i, x := range results {
			if x.Err != nil {
				t.Errorf("the object of message %d: %v", part[i].n, x.Err)
			} else {
				m.expect("end", part[i].n, x.Data)
			}
		}
	}
	t.Logf("%v, %d objects kept, %v, network %+v", took, len(m.kept), m.stat, counts)
	for _, what := range slices.Sorted(maps.Keys(m.errs)) {
		t.Logf("%6d %s", m.errs[what], what)
	}
}

// rotateSome moves copies of objects and decrypts what became of them.
func (m *memory) rotateSome(ctx context.Context, r *rand.Rand) {
	var store client.MemoryStore
	_, list := m.some(r, 60)
	byName := map[string]uint64{}
	for i, x := range list {
		name := fmt.Sprintf("o%04d", i)
		store.Put(name, x.object)
		byName[name] = x.n
	}
	for x, err := range m.ks[0].Rotate(ctx, &store, client.RotateOptions{}) {
		if err != nil {
			m.failed("rotate", err)
			return
		}
		if x.Err != nil {
			m.failed("rotate", x.Err)
			continue
		}
		if x.State != client.RotateMoved {
			m.count("rotate "+string(x.State), 1)
			continue
		}
		_, aad := message(byName[x.Name])
		got, err := m.ks[0].Decrypt(ctx, store.Get(x.Name), aad)
		if err != nil {
			m.decryptFailed("rotated", byName[x.Name], err)
			continue
		}
		m.expect("rotated", byName[x.Name], got)
		m.count("rotated", 1)
	}
}

func TestMemoryTAE1(t *testing.T) { runMemory(t, 5, 2) }
func TestMemoryTAE1Big(t *testing.T) {
	scenarios.SkipIfShort(t)
	runMemory(t, 5, 3)
}

func TestMemoryTAE3(t *testing.T) { runMemory(t, 4, 2, taetest.WithTAE3()) }
