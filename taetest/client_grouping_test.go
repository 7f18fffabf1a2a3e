package taetest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// atOnce runs f for 0..n-1 at the same time.
func atOnce(n int, f func(i int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { f(i) })
	}
	all.Wait()
}

// Calls at the same time share requests, and each gets its own result. Without grouping
// they do not.
func TestGrouping(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	const callers = 200
	for _, suite := range []string{"tae1", "tae3"} {
		calls := map[bool]int{}
		for _, grouped := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/%v", suite, grouped), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var opts []taetest.Option
					if suite == "tae3" {
						opts = append(opts, taetest.WithTAE3())
					}
					c := taetest.NewCluster(t, 3, 2, opts...)
					c.Network.SetFaults(netsim.Faults{Latency: time.Millisecond})
					var co []client.Option
					if !grouped {
						co = append(co, client.WithoutGrouping())
					}
					k := c.Client("app", co...).Keyset("default")
					if _, err := k.Encrypt(t.Context(), nil, nil); err != nil { // learns the certificate
						t.Fatal(err)
					}
					before := c.Network.Counts().Calls
					atOnce(callers, func(i int) {
						m, aad := fmt.Appendf(nil, "message %d", i), fmt.Appendf(nil, "aad %d", i)
						object, err := k.Encrypt(t.Context(), m, aad)
						if err != nil {
							t.Error(err)
							return
						}
						if got, err := k.Decrypt(t.Context(), object, aad); err != nil || !bytes.Equal(got, m) {
							t.Errorf("caller %d: %q %v", i, got, err)
						}
					})
					calls[grouped] = c.Network.Counts().Calls - before
				})
			})
		}
		if calls[false] < 4*callers || calls[true] > calls[false]/10 {
			t.Errorf("%s: %d calls of nodes with grouping, %d without", suite, calls[true], calls[false])
		}
	}
}

// A bad call in a group does not fail the others: an altered object, one of another kind,
// a message that is too long, or a refusal of the whole request.
func TestGroupNeighbours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2)
		c.Network.SetFaults(netsim.Faults{Latency: time.Millisecond})
		k := c.Client("app").Keyset("default")
		object, err := k.Encrypt(t.Context(), []byte("good"), nil)
		if err != nil {
			t.Fatal(err)
		}
		altered := slices.Clone(object)
		altered[len(altered)-1] ^= 1
		atOnce(50, func(i int) {
			switch i % 5 {
			case 0:
				if _, err := k.Decrypt(t.Context(), altered, nil); !errors.Is(err, client.ErrAuthentication) {
					t.Errorf("an altered object: %v", err)
				}
			case 1:
				if _, err := k.Decrypt(t.Context(), []byte("nothing"), nil); !errors.Is(err, client.ErrNotObject) {
					t.Errorf("no object: %v", err)
				}
			case 2:
				if _, err := k.Encrypt(t.Context(), make([]byte, client.MaxMessage+1), nil); !errors.Is(err, client.ErrTooLarge) {
					t.Errorf("a long message: %v", err)
				}
			case 3:
				if _, err := k.Encrypt(t.Context(), []byte("m"), nil); err != nil {
					t.Error(err)
				}
			default:
				if got, err := k.Decrypt(t.Context(), object, nil); err != nil || string(got) != "good" {
					t.Errorf("a good object: %q %v", got, err)
				}
			}
		})
		// All nodes refuse requests with several items as malformed, so each call is then
		// sent alone.
		var refused atomic.Int64
		for i := 1; i <= 3; i++ {
			c.Network.Lie(i, func(req, resp []byte) []byte {
				if protocol.RequestOp(req) == protocol.OpEncrypt && len(req) > 250 {
					refused.Add(1)
					return (&protocol.Refusal{Code: protocol.CodeMalformed, Text: "one item is bad"}).Append(nil)
				}
				return resp
			})
		}
		atOnce(20, func(int) {
			if _, err := k.Encrypt(t.Context(), []byte("m"), nil); err != nil {
				t.Error(err)
			}
		})
		if refused.Load() == 0 {
			t.Error("no request held several items: the test shows nothing")
		}
	})
}

// The same where a group takes several requests, of which one is refused.
func TestGroupOfSeveralRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2, taetest.WithTAE3())
		c.Network.SetFaults(netsim.Faults{Latency: time.Millisecond})
		k := c.Client("app").Keyset("default")
		if _, err := k.Encrypt(t.Context(), nil, nil); err != nil {
			t.Fatal(err)
		}
		var refused, served atomic.Int64
		for i := 1; i <= 3; i++ {
			c.Network.Lie(i, func(req, resp []byte) []byte {
				switch items := (len(req) - 164) / 32; {
				case protocol.RequestOp(req) != protocol.OpEncrypt || items < 2:
					return resp
				case items == 128:
					served.Add(1)
					return resp
				}
				refused.Add(1)
				return (&protocol.Refusal{Code: protocol.CodeMalformed, Text: "one item is bad"}).Append(nil)
			})
		}
		atOnce(200, func(int) {
			if _, err := k.Encrypt(t.Context(), []byte("m"), nil); err != nil {
				t.Error(err)
			}
		})
		if refused.Load() == 0 || served.Load() == 0 {
			t.Errorf("%d requests refused, %d of 128 items served: the test shows nothing", refused.Load(), served.Load())
		}
	})
}

// A caller that gives up returns at once and may reuse its buffer. The other calls of its
// group are served.
func TestGroupGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2)
		k := c.Client("app").Keyset("default")
		if _, err := k.Encrypt(t.Context(), nil, nil); err != nil {
			t.Fatal(err)
		}
		c.Network.SetFaults(netsim.Faults{Latency: 100 * time.Millisecond})
		began := time.Now()
		atOnce(30, func(i int) {
			m := fmt.Appendf(nil, "message %d", i)
			if i%3 == 0 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i+1)*10*time.Millisecond)
				defer cancel()
				_, err := k.Encrypt(ctx, m, nil)
				if took := time.Since(began); err != nil && took > time.Duration(i+1)*10*time.Millisecond+30*time.Millisecond {
					t.Errorf("caller %d gave up after %v", i, took)
				}
				clear(m)
				return
			}
			object, err := k.Encrypt(t.Context(), m, nil)
			if err != nil {
				t.Error(err)
				return
			}
			if got, err := k.Decrypt(t.Context(), object, nil); err != nil || !bytes.Equal(got, m) {
				t.Errorf("caller %d: %q %v", i, got, err)
			}
		})
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := k.Encrypt(ctx, nil, nil); !errors.Is(err, context.Canceled) {
			t.Errorf("cancelled: %v", err)
		}
	})
}

// Calls do not have to wait for the end of a request that hangs.
func TestGroupBehindAHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2)
		k := c.Client("app").Keyset("default")
		for range 10 {
			if _, err := k.Encrypt(t.Context(), nil, nil); err != nil {
				t.Fatal(err)
			}
		}
		c.Network.SetFaults(netsim.Faults{LoseRequest: 1})
		var hung sync.WaitGroup
		for range 4 {
			hung.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, _ = k.Encrypt(ctx, nil, nil)
			})
		}
		time.Sleep(time.Second)
		c.Network.SetFaults(netsim.Faults{})
		began := time.Now()
		if _, err := k.Encrypt(t.Context(), []byte("m"), nil); err != nil || time.Since(began) > 5*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		hung.Wait()
	})
}

// Calls that are made at the same time share requests. When an object of one of them does not
// open, or names an epoch that nobody knows, all nodes are asked why. If a node is down, that
// takes long, but not for the others.
func TestBadObjectDelaysNobodyElse(t *testing.T) {
	t.Parallel()
	scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
		c := taetest.NewCluster(t, 3, 2, opts...)
		c.Rotate("default")
		k := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		altered, unknown := bytes.Clone(object), bytes.Clone(object)
		altered[len(altered)-1] ^= 1
		unknown[31] = 9 // the epoch
		c.Network.Slow(3, time.Hour)
		c.Network.SetDistance(func(netsim.Caller, int) time.Duration { return time.Millisecond })
		var all sync.WaitGroup
		for i := range 200 {
			all.Go(func() {
				begun := time.Now()
				switch i {
				case 50, 100:
					if _, err := k.Decrypt(t.Context(), altered, nil); err == nil {
						t.Error("an altered object opens")
					}
				case 51, 101:
					if _, err := k.Decrypt(t.Context(), unknown, nil); err == nil {
						t.Error("an object of another epoch opens")
					}
				default:
					if _, err := k.Decrypt(t.Context(), object, nil); err != nil {
						t.Error(err)
					}
					if took := time.Since(begun); took > 2*time.Second {
						t.Errorf("a good object took %v", took)
					}
				}
			})
		}
		all.Wait()
	})
}
