package p2p

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"net"
	"testing"
	"time"
)

func TestIdentify(t *testing.T) {
	public, key, _ := ed25519.GenerateKey(nil)
	other, _, _ := ed25519.GenerateKey(nil)
	listen := []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"}
	h, err := New(Config{Key: key, Self: 1, QUIC: true, Listen: listen, Nodes: []Peer{{Index: 1, Key: public}}})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	if len(h.Addrs()) != len(listen) {
		t.Fatalf("got the addresses %v, want one for each transport", h.Addrs())
	}
	for _, addr := range h.Addrs() {
		if got, err := Identify(t.Context(), [32]byte(public), []string{addr}); got != addr || err != nil {
			t.Errorf("got %q and %v, want %s", got, err, addr)
		}
		if got, err := Identify(t.Context(), [32]byte(other), []string{addr}); got != "" || err != nil {
			t.Errorf("another key at %s: got %q and %v, want no proof", addr, got, err)
		}
		for key, want := range map[[32]byte]bool{[32]byte(public): true, [32]byte(other): false} {
			if got := Listening(t.Context(), []Peer{{Key: key[:], Addrs: []string{addr}}}); got[0] != (Reach{Listens: want}) {
				t.Errorf("Listening at %s: got %v, want %v", addr, got, want)
			}
		}
	}

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	addr := fmt.Sprint("/ip4/127.0.0.1/tcp/", silent.Addr().(*net.TCPAddr).Port)
	if got, err := Identify(ctx, [32]byte(public), []string{addr}); got != "" || err != nil {
		t.Errorf("a silent port: got %q and %v, want no proof", got, err)
	}
	if got := Listening(ctx, []Peer{{Key: public, Addrs: []string{addr}}}); got[0] != (Reach{}) {
		t.Errorf("Listening at a silent port: got %v, want false", got)
	}
}
