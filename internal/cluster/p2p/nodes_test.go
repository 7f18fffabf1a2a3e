package p2p

import (
	"context"
	"errors"
	"slices"
	"testing"
)

func TestSetNodes(t *testing.T) {
	entered, release := make(chan struct{}), make(chan struct{})
	c := newCluster(t, 3, 0, func(ctx context.Context, from Caller, req []byte) []byte {
		if len(req) > 0 {
			entered <- struct{}{}
			select {
			case <-release:
			case <-ctx.Done():
			}
		}
		return []byte{byte(from.Node)}
	}, nil)
	ctx, n3 := within(t, limit), c.hosts[2]
	pending := func(to int) chan error {
		done := make(chan error, 1)
		go func() {
			_, err := n3.Call(ctx, to, []byte("wait"))
			done <- err
		}()
		<-entered
		return done
	}
	set := func(nodes []Peer) {
		for _, h := range c.hosts[1:] {
			if err := h.SetNodes(nodes); err != nil {
				t.Fatal(err)
			}
		}
	}
	toRemoved, toKept := pending(1), pending(2)
	rest := slices.Clone(c.nodes[1:])
	rest[0].Index, rest[1].Index = 1, 2
	set(rest)
	if err := <-toRemoved; !errors.Is(err, ErrUnreachable) {
		t.Errorf("call to the removed node: %v", err)
	}
	close(release)
	if err := <-toKept; err != nil {
		t.Errorf("call to the renumbered node: %v", err)
	}
	if err := n3.SetNodes([]Peer{rest[0], rest[0]}); !errors.Is(err, ErrConfig) {
		t.Errorf("duplicate node: %v", err)
	}
	for _, to := range rest {
		if got, err := n3.Call(ctx, to.Index, nil); err != nil || got[0] != 2 {
			t.Errorf("%s sees caller %v, want 2: %v", to.Name, got, err)
		}
	}
	if _, err := c.hosts[0].Call(ctx, 3, nil); err == nil {
		t.Error("the removed node is still served")
	}

	c.nodes[0].Addrs = []string{freeAddr(t)}
	if err := c.hosts[0].SetListen(c.nodes[0].Addrs); err != nil {
		t.Fatal(err)
	}
	err := c.hosts[0].SetListen([]string{freeAddr(t), c.nodes[1].Addrs[0]})
	if got := c.hosts[0].Addrs(); err == nil || !slices.Equal(got, c.nodes[0].Addrs) {
		t.Errorf("after an address in use: %v, %v", got, err)
	}
	set(c.nodes)
	eventually(t, "the node returns at its new address", func() bool {
		got, err := n3.Call(ctx, 1, nil)
		return err == nil && got[0] == 3
	})
}
