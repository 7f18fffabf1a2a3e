package p2p

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"testing"
)

func TestListenAddrs(t *testing.T) {
	got := ListenAddrs([]string{"/dns4/n1.example/tcp/7700", "/ip4/127.0.0.1/tcp/7700", "/dns4/other.example/tcp/7700", "/dns6/n1.example/udp/7700/quic-v1", "nonsense"})
	want := []string{"/ip4/0.0.0.0/tcp/7700", "/ip6/::/udp/7700/quic-v1", "nonsense"}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// A name without a family is listened for with each that the machine has, on one port.
func TestListenOnName(t *testing.T) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	h, err := New(Config{Key: key, Listen: ListenAddrs([]string{fmt.Sprint("/dns/localhost/tcp/", freePort(t))})})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	if len(h.Addrs()) == 0 {
		t.Error("it listens nowhere")
	}
}
