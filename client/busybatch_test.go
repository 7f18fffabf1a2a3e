package client_test

import (
	"fmt"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// limit lets each node serve so many items of an operation in a second, as a policy does.
func (d *direct) limit(op protocol.Op, perSecond, burst int) {
	var mu sync.Mutex
	limits := map[int]*rate.Limiter{}
	for node := 1; node <= d.n; node++ {
		limits[node] = rate.NewLimiter(rate.Limit(perSecond), burst)
	}
	d.set(func() {
		d.lieOf = func(node int, req, answer []byte) []byte {
			s, ok := protocol.Summarize(req)
			if !ok || s.Op != op {
				return answer
			}
			if s.Items > burst {
				return (&protocol.Refusal{Code: protocol.CodeTooLarge, Text: "too many items at once"}).Append(nil)
			}
			mu.Lock()
			defer mu.Unlock()
			r := limits[node].ReserveN(time.Now(), s.Items)
			wait := r.Delay()
			if wait == 0 {
				return answer
			}
			r.Cancel()
			return (&protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: uint32(math.Ceil(wait.Seconds() * 1000)), Text: "too many items a second"}).Append(nil)
		}
	})
}

// A batch of many more items than nodes allow in a second takes as long as that needs, and no
// item fails. Its requests must not keep each other from a quorum.
func TestBatchOverRate(t *testing.T) {
	testtier.Slow(t)
	for range 30 { // which requests come first is chance
		synctest.Test(t, func(t *testing.T) {
			d := newDirect(t, protocol.SuiteTAE1, 3, 2)
			d.limit(protocol.OpEncrypt, 300, 300)
			begun := time.Now()
			results, err := d.client().EncryptBatch(t.Context(), make([]client.Item, 2000))
			for _, r := range results {
				if err != nil || r.Err != nil {
					t.Fatalf("after %v: %v %v", time.Since(begun), err, r.Err)
				}
			}
		})
	}
}

// The same for rotations, however long they take.
func TestRotateOverRate(t *testing.T) {
	for name, c := range map[string]struct {
		perSecond, burst, objects int
		noVerify                  bool
	}{
		"compared":     {200, 100, 2000, false},
		"not compared": {200, 100, 2000, true},
		"slow":         {20, 100, 4000, false},
		"very slow":    {1, 128, 512, false}, // nodes ask for more time than a request has
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirect(t, protocol.SuiteTAE1, 3, 2)
			objects, err := d.client().EncryptBatch(t.Context(), make([]client.Item, c.objects))
			if err != nil {
				t.Fatal(err)
			}
			d.next()
			d.limit(protocol.OpRotate, c.perSecond, c.burst)
			var s client.MemoryStore
			for i, o := range objects {
				s.Put(fmt.Sprintf("%04d", i), o.Data)
			}
			begun := time.Now()
			list, err := rotateAll(t, d.client(), &s, client.RotateOptions{NoVerify: c.noVerify})
			for _, r := range list {
				if err != nil || r.Err != nil {
					t.Errorf("%s: after %v: %v %+v", name, time.Since(begun), err, r)
					break
				}
			}
		})
	}
}
