//go:build system

package requests

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/taetest"
)

// Many goroutines make, move and read streams and messages of all modes, and some of them
// give up. Every object that remains decrypts to its own plaintext.
func TestMemoryRotate(t *testing.T) {
	t.Run("layered", func(t *testing.T) { memoryRotate(t, "sealed", "layered") })
	t.Run("rings", func(t *testing.T) {
		scenarios.SkipIfShort(t)
		memoryRotate(t, "sealed", "lattice", "recrypt")
	})
}

func memoryRotate(t *testing.T, modes ...string) {
	var opts []taetest.Option
	if modes[1] != "layered" {
		opts = append(opts, taetest.WithModes(modes...))
	}
	c := scenarios.NewCluster(t, 3, 2, opts...)
	c.Network.SetFaults(netsim.Faults{Latency: 200 * time.Microsecond, Jitter: time.Millisecond, Duplicate: 0.3})
	cl := c.Client("app")
	k := cl.Keyset("default")
	var moved, read, gaveUp atomic.Int64
	plainOf := func(w, i int) []byte {
		r := rand.New(rand.NewPCG(uint64(w), uint64(i)))
		b := make([]byte, []int{0, 1, 5000, 65535, 65536, 65537, 150000}[r.IntN(7)])
		for i := range b {
			b[i] = byte(r.Uint32())
		}
		return b
	}
	name := func(i int) string { return fmt.Sprintf("o%02d", i) }
	const workers, objects = 8, 10
	stores := make([]*client.MemoryStore, workers)
	check := func(w int) {
		for i := range objects {
			aad := fmt.Appendf(nil, "%d of %d", i, w)
			object := stores[w].Get(name(i))
			r, err := k.DecryptReader(t.Context(), bytes.NewReader(object), aad)
			if err != nil {
				t.Errorf("%d of %d: %v", i, w, err)
				continue
			}
			got, err := io.ReadAll(r)
			if err != nil || !bytes.Equal(got, plainOf(w, i)) {
				t.Errorf("%d of %d: another plaintext: %v", i, w, err)
			}
			read.Add(1)
		}
	}
	var all sync.WaitGroup
	for w := range workers {
		stores[w] = new(client.MemoryStore)
		all.Go(func() {
			for i := range objects {
				aad := fmt.Appendf(nil, "%d of %d", i, w)
				mode := modes[(w+i)%len(modes)]
				km, err := k.WithMode(mode)
				if err != nil {
					t.Error(err)
					return
				}
				m := plainOf(w, i)
				var dst bytes.Buffer
				if i%3 == 0 {
					f, err := os.CreateTemp(t.TempDir(), "x")
					if err != nil {
						t.Error(err)
						return
					}
					err = km.EncryptFile(t.Context(), f, bytes.NewReader(m), aad)
					spoil(m, aad)
					if err != nil {
						t.Error(err)
					}
					b, _ := os.ReadFile(f.Name())
					dst.Write(b)
					f.Close()
				} else {
					wr := km.EncryptWriter(t.Context(), &dst, aad)
					if _, err := wr.Write(m); err != nil {
						t.Error(err)
					}
					if len(m) > 0 {
						spoil(m)
					}
					if err := wr.Close(); err != nil {
						t.Error(err)
					}
				}
				stores[w].Put(name(i), dst.Bytes())
			}
		})
	}
	all.Wait()
	for range 2 {
		c.Rotate("default")
		for w := range workers {
			all.Go(func() {
				r := rand.New(rand.NewPCG(9, uint64(w)))
				for try := 0; ; try++ {
					ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
					if try < 3 {
						time.AfterFunc(time.Duration(r.IntN(40))*time.Millisecond, cancel)
					}
					left := 0
					for x, err := range k.Rotate(ctx, stores[w], client.RotateOptions{}) {
						if err != nil || x.Err != nil {
							left++
							continue
						}
						if x.State == client.RotateMoved {
							moved.Add(1)
						}
					}
					cancel()
					if left == 0 && try >= 3 {
						break
					}
					gaveUp.Add(1)
					if try > 20 {
						t.Errorf("store %d does not move", w)
						break
					}
				}
			})
		}
		all.Wait()
		for w := range workers {
			all.Go(func() { check(w) })
		}
		all.Wait()
	}
	t.Logf("%d moves, %d read, %d rotations given up", moved.Load(), read.Load(), gaveUp.Load())
}
