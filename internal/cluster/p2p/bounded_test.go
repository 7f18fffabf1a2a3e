package p2p

import (
	"context"
	"crypto/ed25519"
	"sync/atomic"
	"testing"
	"time"
)

// Whoever asks for long answers and reads none gets few of them made: they would fill the
// node's memory.
func TestUnreadAnswers(t *testing.T) {
	var made atomic.Int64
	c := newCluster(t, 1, 1, func(context.Context, Caller, []byte) []byte {
		made.Add(1)
		return make([]byte, 1<<20)
	}, func(cfg *Config) { cfg.Workers = 8 })
	const conns, requests = 4, 100
	for range conns {
		s := c.rawStream(0)
		var b []byte
		for id := range uint64(requests) {
			b = (&frame{kind: kindRequest, id: id + 1, body: []byte("x")}).appendTo(b)
		}
		if _, err := s.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "an answer", func() bool { return made.Load() > 0 })
	time.Sleep(500 * time.Millisecond)
	if n := made.Load(); n > conns*requests/4 {
		t.Errorf("%d answers of 1 MiB are made for %d connections that read none", n, conns)
	}
}

// A program whose key was removed does not dial at every call: the node counts handshakes that
// fail by address, and other clients may share it.
func TestRefusedDialsSeldom(t *testing.T) {
	c := newCluster(t, 1, 1, echo, nil)
	h := start(t, Config{Key: testKey(5000), Nodes: c.nodes})
	call := func() error {
		_, err := h.Call(within(t, limit), 1, []byte("x"))
		return err
	}
	eventually(t, "a refusal", func() bool { return call() != nil })
	l := h.nodes.Load().byIndex[1]
	failed := func() time.Time {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.failed
	}
	dials, calls := map[time.Time]bool{}, 0
	for first := failed(); time.Since(first) < staleRefusal/4; calls++ {
		if call() == nil {
			t.Fatal("served")
		}
		dials[failed()] = true
		time.Sleep(staleFailure)
	}
	if len(dials) > 6 { // the link itself tries five times: its pauses are at least 25, 50, 100 and 200 ms
		t.Errorf("%d dials for %d calls", len(dials), calls)
	}
}

// A node that stops ends new connections as if it refused the key. Once it is back, calls must reach it.
func TestOneRefusalIsNotRemembered(t *testing.T) {
	c := newCluster(t, 1, 0, echo, nil)
	key := testKey(5000)
	h := start(t, Config{Key: key, Nodes: c.nodes})
	l := h.nodes.Load().byIndex[1]
	var failed time.Time
	eventually(t, "a refusal", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		failed = l.failed
		return l.lastErr != nil
	})
	if err := c.hosts[0].SetClients([]ed25519.PublicKey{public(key)}); err != nil {
		t.Fatal(err)
	}
	if refusals := c.hosts[0].UnknownKeys(); refusals > 1 {
		t.Skipf("the machine is so slow that the link was refused %d times", refusals)
	}
	time.Sleep(time.Until(failed.Add(staleFailure)))
	if _, err := h.Call(within(t, limit), 1, []byte("x")); err != nil {
		t.Error(err)
	}
}
