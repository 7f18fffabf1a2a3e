package p2p

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func silentServer(ctx context.Context, _ query) record {
	<-ctx.Done()
	return record{err: ctx.Err()}
}

func noSuchName(_ context.Context, q query) record {
	return record{err: &net.DNSError{Err: "no such host", Name: q.host, IsNotFound: true}}
}

func timedOut(_ context.Context, q query) record {
	return record{err: &net.DNSError{Err: "read udp 127.0.0.1:40000->127.0.0.1:53: i/o timeout", Name: q.host, IsTimeout: true}}
}

// serverOf responds with an IPv4 address, and drops the queries for IPv6.
func serverOf(ip string) func(context.Context, query) record {
	return func(ctx context.Context, q query) record {
		if q.family == "ip6" {
			return silentServer(ctx, q)
		}
		return record{ips: []net.IP{net.ParseIP(ip)}}
	}
}

// byName returns the first node with a name in place of its address, and with further addresses.
func (c *cluster) byName(more ...string) []Peer {
	p := c.nodes[0]
	p.Addrs = append([]string{strings.Replace(p.Addrs[0], "/ip4/127.0.0.1", "/dns/n1.test", 1)}, more...)
	return []Peer{p}
}

func reaches(t *testing.T, h *Host) func() bool {
	return func() bool {
		_, err := h.Call(within(t, limit), 1, nil)
		return err == nil
	}
}

func TestLookupOutlastsDial(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1, echo, nil)
	const dial = 3 * time.Second // it also bounds the real handshake
	cl := start(t, Config{Key: c.clients[0], Nodes: c.byName(freeAddr(t)), DialTimeout: dial, lookUp: func(ctx context.Context, q query) record {
		time.Sleep(dial * 3 / 2)
		return serverOf("127.0.0.1")(ctx, q)
	}})
	if _, err := cl.Call(within(t, limit), 1, nil); err != nil {
		t.Fatal(err)
	}
}

func TestNameKeepsAddressesUntilOthersAreFound(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1, echo, nil)
	var server atomic.Value
	server.Store(serverOf("127.0.0.1"))
	cl := start(t, Config{Key: c.clients[0], Nodes: c.byName(), lookUp: func(ctx context.Context, q query) record {
		if q.family == "ip6" {
			return noSuchName(ctx, q)
		}
		return server.Load().(func(context.Context, query) record)(ctx, q)
	}})
	eventually(t, "connected", reaches(t, cl))
	restartAfter := func(lookUp func(context.Context, query) record, failure string) {
		t.Helper()
		server.Store(lookUp)
		_ = c.hosts[0].Close()
		eventually(t, failure, func() bool {
			_, err := cl.Call(within(t, limit), 1, nil)
			return err != nil && strings.Contains(err.Error(), failure)
		})
		c.hosts[0] = c.startNode(1, echo, nil)
	}
	restartAfter(timedOut, "refused; cannot look up n1.test: i/o timeout")
	eventually(t, "the last address", reaches(t, cl))

	restartAfter(noSuchName, "refused; cannot look up n1.test: no such host")
	eventually(t, "the last address", reaches(t, cl))

	server.Store(serverOf("127.0.0.2"))
	_ = c.hosts[0].Close()
	l := cl.nodes.Load().byIndex[1]
	eventually(t, "only the new address", func() bool {
		known, _, _ := l.names.resolve(l.peer.Load().addrs)
		return len(known) == 1 && known[0][0].Value() == "127.0.0.2"
	})
}

// The other node has an address, so the name servers are not to blame.
func TestSilentNameEndsAttempt(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1, echo, nil)
	cl := start(t, Config{Key: c.clients[0], Nodes: append(c.byName(), c.nodes[1]), DialTimeout: 100 * time.Millisecond, lookUp: silentServer})
	if _, err := cl.Call(within(t, limit), 1, nil); !errors.Is(err, ErrUnreachable) || !errors.Is(err, ErrLookup) {
		t.Errorf("got %v, want a node that is unreachable because of its name", err)
	}
}

func TestServersAreSlow(t *testing.T) {
	v4 := query{"ip4", "n.test"}
	begun := map[query]bool{v4: true, {"ip6", "n.test"}: true}
	literal := &resolver{}
	silent := &resolver{busy: begun}
	oneFamilyFailed := &resolver{busy: begun, records: map[query]record{v4: noSuchName(t.Context(), v4)}}
	oneFamilyFound := &resolver{busy: begun, records: map[query]record{v4: {ips: []net.IP{net.IPv4(127, 0, 0, 1)}}}}
	for name, c := range map[string]struct {
		group []*resolver
		want  bool
	}{
		"all names":            {[]*resolver{silent, silent, silent}, true},
		"most names":           {[]*resolver{silent, oneFamilyFailed, literal}, true},
		"half of the names":    {[]*resolver{silent, silent, literal, literal}, false},
		"dropped AAAA queries": {[]*resolver{silent, oneFamilyFound, oneFamilyFound}, false},
	} {
		r := resolver{group: func() []*resolver { return c.group }}
		if got := r.serversAreSlow(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestNodeIsDialedAgainDuringFirstLookup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1, echo, nil)
	_ = c.hosts[0].Close()
	cl := start(t, Config{Key: c.clients[0], Nodes: c.byName(c.nodes[0].Addrs...), lookUp: silentServer})
	_, err := cl.Call(within(t, 100*time.Millisecond), 1, nil)
	if !errors.Is(err, ErrLookup) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want a timeout that names the lookup", err)
	}
	c.startNode(1, echo, nil)
	if _, err := cl.Call(within(t, limit), 1, nil); err != nil {
		t.Fatal(err)
	}
	if err := cl.Explain(1, context.DeadlineExceeded); errors.Is(err, ErrLookup) {
		t.Errorf("the lookup is blamed for a connected node: %v", err)
	}
}

func TestDroppedQueryHidesNoStoppedNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1, echo, nil)
	_ = c.hosts[0].Close()
	cl := start(t, Config{Key: c.clients[0], Nodes: c.byName(), lookUp: serverOf("127.0.0.1")})
	if _, err := cl.Call(within(t, limit), 1, nil); !errors.Is(err, ErrUnreachable) || errors.Is(err, ErrLookup) {
		t.Errorf("got %v, want a refused connection", err)
	}
}
