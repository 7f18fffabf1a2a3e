package config

import (
	"testing"
)

func TestClientKeyLifecycle(t *testing.T) {
	old, next, foreign := numberedKey(1), numberedKey(2), numberedKey(3)
	with := func(key PublicKey) *Cluster {
		return &Cluster{Version: 1, Name: "prod", Members: []Member{{1, "n1", numberedKey(4), []string{"n1:1"}}}, Clients: map[string]PublicKey{"app": key, "other": foreign}}
	}
	if with(old).AddClientKey("app", foreign) == nil || with(old).RetireClientKey("app", foreign) == nil || with(old).RetireClientKey("app", old) == nil {
		t.Error("another client's key was accepted, or the only key retired")
	}
	c, hashes := with(old), map[[32]byte]bool{with(old).Hash(): true}
	expect := func(err error, wantName string, wantActive bool) {
		t.Helper()
		if name, active := c.ActiveClient(old); err != nil || name != wantName || active != wantActive || hashes[c.Hash()] {
			t.Fatalf("%q, active: %v, hash repeated: %v, %v", name, active, hashes[c.Hash()], err)
		}
		hashes[c.Hash()] = true
	}
	expect(c.AddClientKey("app", next), "app", true)
	expect(c.RetireClientKey("app", old), "app", false)
	if c.AddClient("third", old) == nil {
		t.Error("a retired key got another name")
	}
	expect(c.RemoveClientKey("app", old), "", false)
	if c.Hash() != with(next).Hash() {
		t.Error("an empty client_keys entry remains")
	}
}
