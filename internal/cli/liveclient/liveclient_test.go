package liveclient

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/protocol"
)

// A request that spans two key changes can use every client that it may have obtained.
func TestReloadDuringRequest(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	key := func(i byte) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{i}, 32)) }
	public := func(i byte) ed25519.PublicKey { return key(i).Public().(ed25519.PublicKey) }
	node, err := p2p.New(p2p.Config{Key: key(9), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Clients: []ed25519.PublicKey{public(0), public(1), public(2)},
		Handler: func(context.Context, p2p.Caller, []byte) []byte { return new(protocol.NodeStatus).Append(nil) }})
	check(err)
	defer node.Close()
	file, keyFile := filepath.Join(t.TempDir(), "client.yaml"), filepath.Join(t.TempDir(), "key")
	check((&config.Client{Version: 1, Cluster: "unused", KeyFile: keyFile}).Save(file))
	check(config.SaveClientKey(keyFile, key(0)))
	c, err := client.Open(t.Context(), client.WithConfigFile(file), client.WithMembers(client.Member{Name: "n1", Key: [32]byte(public(9)), Addrs: node.Addrs()}))
	check(err)
	h := New(c)
	defer h.Close()

	first, release := h.Acquire()
	clients := []*client.Client{first}
	for i := range byte(2) {
		check(errors.Join(os.Remove(keyFile), config.SaveClientKey(keyFile, key(i+1)), h.Reload(t.Context())))
		clients = append(clients, h.Current())
	}
	for i, c := range clients {
		if _, err := c.Status(t.Context()); err != nil || c.PublicKey() != [32]byte(public(byte(i))) {
			t.Errorf("client %d is closed or has another key: %v", i, err)
		}
	}
	release()
	h.current.users.Wait()
	for i, c := range clients {
		if _, err := c.Status(t.Context()); errors.Is(err, client.ErrClosed) != (i < 2) {
			t.Errorf("client %d after the release: %v", i, err)
		}
	}
}
