package p2p

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/quic-go/quic-go"
)

// newQUICNode returns a cluster of one node, whose handshakes do not expire during the test.
func newQUICNode(t *testing.T, perAddress int) *cluster {
	c := newCluster(t, 1, 1, echo, edits("quic", func(cfg *Config) { cfg.DialTimeout = 2 * limit }))
	u := c.hosts[0].gate.unproven
	u.mu.Lock()
	defer u.mu.Unlock()
	u.limit = perAddress
	return c
}

// abandonHandshakes begins handshakes from one port of 127.0.0.2, and returns how many the node answers.
func abandonHandshakes(t *testing.T, h *Host, count int) (answered int) {
	socket, err := net.ListenPacket("udp", "127.0.0.2:0")
	if err != nil {
		t.Skip("no second loopback address:", err)
	}
	defer socket.Close()
	transport := &quic.Transport{Conn: socket}
	defer transport.Close()
	udp, _ := ma.SplitLast(ma.StringCast(h.Addrs()[0]))
	addr, err := manet.ToNetAddr(udp)
	if err != nil {
		t.Fatal(err)
	}
	abandoned := errors.New("abandoned")
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"libp2p"}, VerifyConnection: func(tls.ConnectionState) error { return abandoned }}
	for range count {
		_, err := transport.Dial(within(t, limit), addr, config, &quic.Config{HandshakeIdleTimeout: limit})
		var refusal *quic.TransportError
		if errors.Is(err, abandoned) {
			answered++
		} else if !errors.As(err, &refusal) || refusal.ErrorCode != quic.ConnectionRefused {
			t.Fatal(err)
		}
	}
	return answered
}

func TestQUICStrangersAtOneAddress(t *testing.T) {
	const places = 3
	c := newQUICNode(t, places)
	if got := abandonHandshakes(t, c.hosts[0], places+2); got != places {
		t.Errorf("got %d answered handshakes, want %d", got, places)
	}
	for range places + 1 { // each gives its place back
		if _, err := c.client(0, withQUIC(nil)).Call(within(t, limit), 1, nil); err != nil {
			t.Fatal("from another address:", err)
		}
	}
}

func TestQUICHandshakesNeedAPlace(t *testing.T) {
	h := newQUICNode(t, perAddress).hosts[0]
	for range handshakes {
		if _, err := h.swarm.ResourceManager().OpenConnection(network.DirInbound, true, ma.StringCast("/ip4/192.0.2.1/tcp/1")); err != nil {
			t.Fatal(err)
		}
	}
	if got := abandonHandshakes(t, h, 1); got != 0 {
		t.Errorf("got %d answered handshakes, want none", got)
	}
}

// Clients that are added later can use all their connections too.
func TestConnectionsGrowWithClients(t *testing.T) {
	h := newCluster(t, 1, 1, echo, func(cfg *Config) { cfg.MaxConns = 1 }).hosts[0]
	for i := range 2 * handshakes {
		scope, err := h.swarm.ResourceManager().OpenConnection(network.DirInbound, true, ma.StringCast("/ip4/192.0.2.1/tcp/1"))
		if err == nil {
			err = scope.SetPeer(peer.ID(fmt.Sprint(i)))
		}
		if err != nil {
			t.Fatalf("client %d: %v", i, err)
		}
	}
}

// Forged packets cannot prove their address, so they get few places. A client still connects.
func TestQUICVerifiesAddressesUnderLoad(t *testing.T) {
	c := newQUICNode(t, perAddress)
	g := c.hosts[0].gate
	admission := quicAdmission{gate: g}
	for i := range maxUnverified {
		if admission.mustVerify(nil) {
			t.Fatalf("a round trip is added at %d handshakes", i)
		}
		g.beginHandshake(ma.StringCast(fmt.Sprintf("/ip4/192.0.2.%d/udp/1/quic-v1", i)))
	}
	if _, err := c.client(0, withQUIC(nil)).Call(within(t, limit), 1, nil); err != nil {
		t.Error(err)
	}
	if !admission.mustVerify(nil) {
		t.Error("addresses are not verified")
	}
	g.unproven.begin(ma.StringCast("/ip4/192.0.2.1/tcp/1"), time.Now().Add(time.Hour))
	if got := g.unproven.total(); got != 1 {
		t.Errorf("got %d handshakes after the others have expired, want 1", got)
	}
}
