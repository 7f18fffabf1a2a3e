package p2p

import (
	"errors"
	"testing"
)

// All that a request and its answer cost is counted, and not much more.
func TestTraffic(t *testing.T) {
	c := newCluster(t, 1, 1, echo, nil)
	var traffic Traffic
	cl := c.client(0, func(cfg *Config) { cfg.Traffic = &traffic })
	if _, err := cl.Call(within(t, limit), 1, nil); err != nil {
		t.Fatal(err)
	}
	sent, received := traffic.Sent.Load(), traffic.Received.Load()
	const size, most = 100_000, 101_000
	if _, err := cl.Call(within(t, limit), 1, make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	if n := traffic.Sent.Load() - sent; n < size || n > most {
		t.Errorf("%d bytes sent for a request of %d", n, size)
	}
	if n := traffic.Received.Load() - received; n < size || n > most {
		t.Errorf("%d bytes received for an answer of %d", n, size)
	}
}

// Hosts of another protocol do not understand each other.
func TestOtherProtocol(t *testing.T) {
	c := newCluster(t, 1, 1, echo, func(cfg *Config) { cfg.Protocol = "/other/1" })
	if _, err := c.client(0, nil).Call(within(t, limit), 1, nil); !errors.Is(err, ErrUnreachable) {
		t.Errorf("with the default protocol: %v", err)
	}
	same := c.client(0, func(cfg *Config) { cfg.Protocol = "/other/1" })
	if _, err := same.Call(within(t, limit), 1, []byte("x")); err != nil {
		t.Error(err)
	}
}
