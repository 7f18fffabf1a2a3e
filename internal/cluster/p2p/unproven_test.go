package p2p

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/tae/tae/internal/testing/testtier"
)

func TestUnprovenPerAddress(t *testing.T) {
	now := time.Unix(1000, 0)
	u := newUnproven(4, time.Second)
	from := func(ip string, port int) ma.Multiaddr {
		version := "ip4"
		if len(ip) > 15 || ip[4] == ':' {
			version = "ip6"
		}
		return ma.StringCast(fmt.Sprintf("/%s/%s/tcp/%d", version, ip, port))
	}
	for port := 1; port <= 6; port++ {
		for _, ip := range []string{"192.0.2.1", "192.0.2.2", "2001:db8:0:100::1"} {
			if got, want := u.begin(from(ip, port), now), port <= 4; got != want {
				t.Errorf("%s port %d: %v", ip, port, got)
			}
		}
	}
	if u.begin(from("2001:db8:0:1ff::2", 1), now) {
		t.Error("another address of the same network has places of its own")
	}
	if !u.begin(from("2001:db8:0:200::1", 1), now) {
		t.Error("another network has none")
	}
	u.succeed(from("192.0.2.1", 2))
	if !u.begin(from("192.0.2.1", 7), now) || u.begin(from("192.0.2.1", 8), now) {
		t.Error("one success gives one place")
	}
	later := now.Add(time.Second)
	if !u.begin(from("192.0.2.2", 9), later) {
		t.Error("places are not given back when their time is over")
	}
	if len(u.begun) != 1 {
		t.Errorf("%d addresses are remembered", len(u.begun))
	}
}

// Strangers at one address open connections and send nothing. They take only a part of
// the places, and others can still connect.
func TestStrangersAtOneAddress(t *testing.T) {
	// While the test runs, a handshake may take longer than the test waits, so that only who
	// is refused is gone.
	c := newCluster(t, 1, 1, echo, func(cfg *Config) { cfg.DialTimeout = 2 * limit })
	addr := ma.StringCast(c.hosts[0].Addrs()[0])
	port, err := addr.ValueForProtocol(ma.P_TCP)
	if err != nil {
		t.Fatal(err)
	}
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	closed := make(chan struct{}, 1000)
	open := 0
	for range perAddress + 100 {
		conn, err := d.Dial("tcp", "127.0.0.1:"+port)
		if err != nil {
			if open == 0 {
				t.Skip("no second loopback address:", err)
			}
			t.Fatal(err)
		}
		open++
		defer conn.Close()
		go func() {
			_ = conn.SetReadDeadline(time.Now().Add(limit))
			if _, err := conn.Read(make([]byte, 1<<10)); err != nil {
				if ne, ok := err.(net.Error); !ok || !ne.Timeout() {
					closed <- struct{}{}
				}
			}
		}()
	}
	if _, err := c.client(0, nil).Call(within(t, limit), 1, []byte("hello")); err != nil {
		t.Error("from another address:", err)
	}
	for range 100 {
		select {
		case <-closed:
		case <-time.After(limit):
			t.Fatal("too few were refused")
		}
	}
}

// Strangers that have taken all places of unfinished handshakes do not keep a node from dialling.
func TestDialDespiteStrangers(t *testing.T) {
	rm, err := newResources(&Config{MaxConns: DefaultConns})
	if err != nil {
		t.Fatal(err)
	}
	defer rm.Close()
	addr := ma.StringCast("/ip4/192.0.2.1/tcp/1")
	for range handshakes {
		if _, err := rm.OpenConnection(network.DirInbound, true, addr); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := rm.OpenConnection(network.DirInbound, true, addr); err == nil {
		t.Error("strangers have no limit")
	}
	if _, err := rm.OpenConnection(network.DirOutbound, true, addr); err != nil {
		t.Error(err)
	}
}

// Replicas up to limits.connections all work. More excess replicas than their address has
// handshake slots do not affect another key at that address.
func TestExcessReplicasHarmNoOtherClient(t *testing.T) {
	replicas, slots := testtier.Pick(t, 8, 500), testtier.Pick(t, 16, perAddress)
	patient := func(cfg *Config) { cfg.DialTimeout = 2 * limit } // so that no slot expires
	c := newCluster(t, 1, 2, echo, func(cfg *Config) {
		patient(cfg)
		cfg.MaxConns, cfg.MaxInFlight = replicas, replicas
	})
	u := c.hosts[0].gate.unproven
	u.mu.Lock()
	u.limit = slots
	u.mu.Unlock()

	var calls sync.WaitGroup
	for range replicas {
		h := c.client(0, patient)
		calls.Go(func() {
			if _, err := h.Call(within(t, limit), 1, []byte("hello")); err != nil {
				t.Error("replica within the limit:", err)
			}
		})
	}
	calls.Wait()
	for range slots + 1 {
		if _, err := c.client(0, patient).Call(within(t, limit), 1, []byte("hello")); !errors.Is(err, ErrUnreachable) {
			t.Fatal("excess replica:", err)
		}
	}
	for range 20 {
		other := c.client(1, patient)
		if _, err := other.Call(within(t, limit), 1, []byte("hello")); err != nil {
			t.Fatal("another key:", err)
		}
		other.Close()
	}
}
