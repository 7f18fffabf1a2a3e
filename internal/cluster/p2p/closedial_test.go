package p2p

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/testtier"
)

// A host that is closed while it dials, as a client that ends at once, does not bring the
// process down.
func TestCloseWhileDialing(t *testing.T) {
	c := newCluster(t, 3, 1, echo, nil)
	end := time.Now().Add(testtier.Pick(t, 300*time.Millisecond, 2*time.Second))
	var all sync.WaitGroup
	var closed atomic.Int64
	defer func() { t.Logf("%d hosts closed", closed.Load()) }()
	for w := range 4 {
		all.Go(func() {
			for r := rand.New(rand.NewPCG(1, uint64(w))); time.Now().Before(end); {
				h, err := New(Config{Key: c.clients[0], Nodes: c.nodes})
				if err != nil {
					t.Error(err)
					return
				}
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				go h.Call(ctx, 1+r.IntN(3), []byte("x"))
				time.Sleep(time.Duration(r.IntN(3000)) * time.Microsecond)
				_ = h.Close()
				closed.Add(1)
				cancel()
			}
		})
	}
	all.Wait()
}
