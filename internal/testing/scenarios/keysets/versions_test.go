//go:build system

package keysets

import (
	"context"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// earlier makes a node answer as the previous version did, which did not know the
// operations 19 to 31: with exactly its refusal to these, and as always to everything
// else.
func earlier(c *scenarios.Cluster, i int) {
	n := c.Node(i)
	c.Network.AddNode(i, c.Config.Members[i-1].Key, func(ctx context.Context, from netsim.Caller, req []byte) []byte {
		if op := protocol.RequestOp(req); op >= protocol.OpReceipt && op < protocol.OpMember {
			return (&protocol.Refusal{Code: protocol.CodeMalformed, Text: "unknown operation"}).Append(nil)
		}
		return n.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
	})
}

// Nodes of this and the previous version work together and serve clients of this version,
// in any mixture. Only the functions that the older nodes lack are missing there, and are
// named.
func TestMixedVersions(t *testing.T) {
	for before := range 4 {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 3, 2, taetest.WithAudit(t.TempDir()), taetest.WithMinEpochAge(time.Nanosecond))
			for i := 1; i <= before; i++ {
				earlier(c, i)
			}
			var mu sync.Mutex
			got := map[string]error{}
			cl := c.Client("app", client.WithReceipts(func(r client.NodeReceipt) {
				mu.Lock()
				defer mu.Unlock()
				got[r.Node] = r.Err
			}))
			k := cl.Keyset("default")
			object := scenarios.MustSeal(t, k)
			c.Rotate("default")
			if moved := scenarios.MustSeal(t, k); scenarios.EpochOfObject(t, moved) != 2 {
				t.Error("the client stays at the old epoch")
			}
			for range 20 { // so that every node is asked
				if m, err := k.Decrypt(t.Context(), object, nil); err != nil || string(m) != "m" {
					t.Fatalf("%d of 3 of the version before: %q %v", before, m, err)
				}
			}
			time.Sleep(time.Second) // receipts of a node that starts again name no lines from before
			c.Lose(t, 3)
			if before == 3 {
				earlier(c, 3)
			}
			if _, err := c.Node(3).Repair("default"); err != nil {
				t.Fatal(err)
			}
			if err := c.AwaitEpoch(3, "default", 2, time.Minute); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Second)
			mu.Lock()
			defer mu.Unlock()
			if len(got) < 2 {
				t.Errorf("receipts were asked of %v", got)
			}
			for node, err := range got {
				early := node <= "n"+string(rune('0'+before))
				if early && (!errors.Is(err, client.ErrFeature) || !strings.Contains(err.Error(), node+": receipts")) || !early && err != nil {
					t.Errorf("%d of the version before: receipt of %s: %v", before, node, err)
				}
			}
			list, err := cl.Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range list {
				early := s.Index <= before
				if s.Err != nil || early != (len(s.Lacks) == 4) || early != (s.Skew == nil) {
					t.Errorf("%d of the version before: %s lacks %v, skew %v, %v", before, s.Name, s.Lacks, s.Skew, s.Err)
				}
			}
		})
	}
}

// wrongClock lets the clock of a node that others ask for it be 90 s behind.
func wrongClock(t *testing.T, c *scenarios.Cluster, i int) {
	real := c.Node(i)
	c.Network.AddNode(i, c.Config.Members[i-1].Key, func(ctx context.Context, from netsim.Caller, req []byte) []byte {
		answer := real.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
		if protocol.RequestOp(req) != protocol.OpCapabilities {
			return answer
		}
		can, err := protocol.ParseCapabilities(answer)
		if err != nil {
			t.Error(err)
			return answer
		}
		can.Clock -= 90_000
		return can.Append(nil)
	})
}

// The metrics of a node show a clock that differs too. They show nothing for a node that
// does not report its clock.
func TestClockSkewIsAMetric(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithMetrics())
		wrongClock(t, c, 2)
		earlier(c, 3)
		get := scenarios.OpsOf(t, c, 1)
		time.Sleep(time.Second)
		_, body := get("/metrics")
		m := regexp.MustCompile(`(?m)^tae_peer_clock_skew_seconds{peer="n2"} (\S+)$`).FindStringSubmatch(body)
		if m == nil {
			t.Fatal("no metric of the clock")
		}
		if skew, err := strconv.ParseFloat(m[1], 64); err != nil || skew > -85 || skew < -95 {
			t.Errorf("n2's clock is off by %s s", m[1])
		}
		if strings.Contains(body, `skew_seconds{peer="n3"}`) {
			t.Error("a clock is made up for a node of an earlier version")
		}
		if !strings.Contains(body, `tae_peer_up{peer="n3"} 1`) {
			t.Error("the node of an earlier version is taken for one that is down")
		}
	})
}

// A client notices that a clock differs. It does not say which of the two is wrong.
func TestClockSkew(t *testing.T) {
	c := scenarios.NewCluster(t, 3, 2)
	wrongClock(t, c, 2)
	list, err := c.Client("app").Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range list {
		want := time.Duration(0)
		if s.Index == 2 {
			want = -90 * time.Second
		}
		if s.Skew == nil || (*s.Skew-want).Abs() > 10*time.Second {
			t.Errorf("%s: skew %v", s.Name, s.Skew)
		}
	}
}

// A request in a version that a node does not speak is refused with a special code,
// whatever the request is for. The refusal is in version 1, which every client can read.
func TestOtherWireVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2)

		for _, from := range []netsim.Caller{{Key: c.Config.Clients["app"]}, {Key: c.Config.Members[1].Key, Node: 2}} {
			conn := c.Network.Dial(from)
			for op := range byte(40) {
				answer, err := conn.Call(t.Context(), 1, []byte{2, op, 0, 0})
				if err != nil {
					t.Fatal(err)
				}
				var r *protocol.Refusal
				if _, err := protocol.OpenAnswer(answer); !errors.As(err, &r) || r.Code != protocol.CodeVersion {
					t.Errorf("operation %d: %v", op, err)
				}
			}
		}
	})
}
