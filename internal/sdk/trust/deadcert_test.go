package trust

import (
	"testing"

	"github.com/tae/tae/protocol"
)

// A client gives up a new epoch that fewer than t nodes can hold, and takes it again only
// when t nodes show it, in a cluster of five with t = 3.
func TestGameDeadEpoch(t *testing.T) {
	c, keys := clientOfFive(t)
	first, second := certified(t, keys, 3, 1), certified(t, keys, 3, 2)
	adopt := func(cert *protocol.Certificate) {
		t.Helper()
		if err := c.Certs.follow(cert); err != nil || c.Certs.Known("orders") != cert {
			t.Fatal(err)
		}
	}
	adopt(first)
	c.Certs.Served(first)
	adopt(second)
	if c.Certs.giveUp(second, 2) {
		t.Error("given up though three nodes may hold it")
	}
	if !c.Certs.giveUp(second, 3) || c.Certs.Known("orders") != first {
		t.Fatal("the client stays with an epoch that no quorum holds")
	}
	for range 10 { // t-1 liars repeat themselves
		if c.Certs.held(second, 4) || c.Certs.held(second, 5) {
			t.Fatal("two nodes bring an epoch back")
		}
	}
	if c.Certs.giveUp(first, 5) {
		t.Error("given up though a quorum has served it")
	}
	if !c.Certs.held(second, 3) {
		t.Error("three nodes hold the epoch, and the client does not take it")
	}
	adopt(second)
}

// Of four nodes with t = 3, two lack the epoch, or say so: no quorum can serve it if it is true,
// but both can be liars. The client stays with it.
func TestGameAliveEpoch(t *testing.T) {
	c, keys := clientOfFive(t)
	keys = keys[:4]
	second := certified(t, keys, 3, 2)
	for _, cert := range []*protocol.Certificate{certified(t, keys, 3, 1), second} {
		if err := c.Certs.follow(cert); err != nil {
			t.Fatal(err)
		}
	}
	if c.Certs.giveUp(second, 2) {
		t.Error("t-1 liars lead the client away from an epoch")
	}
	if !c.Certs.giveUp(second, 3) {
		t.Error("control: the epoch is not given up when one of those who lack it is honest")
	}
}

// A new client knows no epoch before the dead one. It takes what the other nodes show.
func TestDeadEpochOfNewClient(t *testing.T) {
	c, keys := clientOfFive(t)
	first, second := certified(t, keys, 3, 1), certified(t, keys, 3, 2)
	for _, cert := range []*protocol.Certificate{second, first} {
		if err := c.Certs.follow(cert); err != nil || c.Certs.Known("orders") != second {
			t.Fatal("control: an older epoch replaces a newer one", err)
		}
	}
	if !c.Certs.giveUp(second, 3) {
		t.Error("the client stays with an epoch that no quorum holds")
	}
	if err := c.Certs.follow(first); err != nil || c.Certs.Known("orders") != first {
		t.Error("the client does not take the epoch that the others hold", err)
	}
}

// A client hears of the replacements in all keysets from one node after the other.
func TestHoldersOfManyReplacements(t *testing.T) {
	c, keys := clientOfFive(t)
	base := certified(t, keys[:4], 2, 1)
	for place := 1; place <= 2; place++ {
		for id := range byte(70) {
			base.Keyset[1] = id
			terms, r, err := protocol.NewReplacement([]*protocol.Certificate{base}, 4, [32]byte(keys[4][32:]), 2)
			if err != nil {
				t.Fatal(err)
			}
			cert, err := base.Replace(terms, r)
			if err != nil || c.Certs.held(cert, place) != (place == 2) {
				t.Fatalf("keyset %d with %d holders: %v", id, place, err)
			}
		}
	}
}
