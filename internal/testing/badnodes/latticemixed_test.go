//go:build system

package badnodes

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/must"
)

// While 2t-1 nodes respond, a lattice object is read whichever of them are old, and without waiting for
// a node that hangs. A smaller keyset needs all its nodes.
func TestLatticeReadInMixedCluster(t *testing.T) {
	for _, size := range []struct{ n, t, hung int }{{4, 2, 0}, {4, 2, 1}, {3, 2, 0}, {5, 3, 0}, {4, 3, 0}, {3, 3, 0}} {
		t.Run(fmt.Sprintf("%d of %d, %d hung", size.t, size.n, size.hung), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newLatticeCluster(t, size.n, size.t)
				if size.hung > 0 {
					c.Network.Slow(size.n, time.Hour)
				}

				for old := 1; old <= size.n; old++ {
					c.makeOld(old)
					begun := time.Now()
					if err := c.read(c.reader(), c.object); err != nil || time.Since(begun) > 5*time.Second {
						t.Errorf("with %d old nodes: got %v after %v", old, err, time.Since(begun))
					}
				}
				time.Sleep(2 * time.Hour)
			})
		})
	}
}

// A reader warns once that it has taken elements, and not if it has done without the only old node.
func TestLatticeReadWarnsOfOldNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLatticeCluster(t, 4, 2)
		var log bytes.Buffer
		logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		reader := c.reader(client.WithLogger(logger))

		c.makeOld(1)
		must.Succeed(t, c.read(reader, c.object))
		if log.Len() > 0 {
			t.Errorf("with one old node, the log has: %s", &log)
		}

		c.makeOld(2, 3, 4)
		for range 3 {
			must.Succeed(t, c.read(reader, c.object))
		}
		must.Succeed(t, reader.Close())
		if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "upgrade them") {
			t.Errorf("want one warning, but the log has: %s", &log)
		}
	})
}

// In the middle of an upgrade at 2 of 3, one node is old, one is new, and one restarts.
func TestLatticeReadAwaitsFurtherNode(t *testing.T) {
	for _, returnsOld := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newLatticeCluster(t, 3, 2)
			c.makeOld(1)
			c.Stop(3)

			done := make(chan error)
			go func() { done <- c.read(c.reader(), c.object) }()
			time.Sleep(6 * time.Second)
			must.Succeed(t, c.TryStart(3))
			if returnsOld {
				c.makeOld(3)
			}
			if err := <-done; err != nil {
				t.Errorf("the node returns old: %t, got %v", returnsOld, err)
			}
			time.Sleep(time.Minute)
		})
	}
}

func TestLatticeErrorsNameOldNodes(t *testing.T) {
	const advice = "upgrade n2, or start the nodes that are down"
	for name, test := range map[string]struct {
		prepare   func(*latticeCluster)
		want      error
		advised   bool
		retryable bool
	}{
		"no quorum of one release": {
			prepare: func(c *latticeCluster) { c.Stop(3); c.Stop(4) },
			want:    client.ErrQuorum, advised: true, retryable: true,
		},
		"a faulty node completes the quorum": {
			prepare: func(c *latticeCluster) { c.spoilDecryptions(1, wrongLastSeed); c.Stop(4) },
			want:    client.ErrAuthentication, advised: true,
		},
		"three nodes agree that the object is altered": {
			prepare: func(c *latticeCluster) { c.object[len(c.object)-24] ^= 0x40 },
			want:    client.ErrAuthentication,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newLatticeCluster(t, 4, 2)
				c.makeOld(2)
				test.prepare(c)

				err := c.read(c.reader(), c.object)
				if !errors.Is(err, test.want) || client.Retryable(err) != test.retryable || strings.Contains(err.Error(), advice) != test.advised {
					t.Errorf("got %v\nwant %v, advice %t, retryable %t", err, test.want, test.advised, test.retryable)
				}
				time.Sleep(time.Minute)
			})
		})
	}
}
