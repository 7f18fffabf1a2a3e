package client

import (
	"context"
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
)

func newTestKey(t *testing.T) (pub [32]byte, key ed25519.PrivateKey) {
	t.Helper()
	p, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	return [32]byte(p), key
}

// writeConfig writes a client.yaml with all settings, for a cluster of three nodes and a
// client named app.
func writeConfig(t *testing.T) (file string, app [32]byte) {
	t.Helper()
	dir := t.TempDir()
	app, key := newTestKey(t)
	cluster := &config.Cluster{Version: 1, Name: "file", Clients: map[string]config.PublicKey{"app": app}}
	for i, name := range []string{"f1", "f2", "f3"} {
		pub, _ := newTestKey(t)
		cluster.Members = append(cluster.Members, config.Member{Index: i + 1, Name: name, Key: pub, Addrs: []string{"/ip4/127.0.0.1/tcp/1"}})
	}
	file = filepath.Join(dir, "client.yaml")
	c := &config.Client{Version: 1, Cluster: "cluster.yaml", KeyFile: "client.key", Timeout: config.Duration(7 * time.Second), MinThreshold: 3}
	for _, err := range []error{cluster.Save(filepath.Join(dir, "cluster.yaml")), config.SaveClientKey(filepath.Join(dir, "client.key"), key), c.Save(file)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return file, app
}

// Options take precedence over the file, in whatever order they are given. The other
// settings come from the file.
func TestOptionsBeforeFile(t *testing.T) {
	file, app := writeConfig(t)
	other, otherKey := newTestKey(t)
	node, _ := newTestKey(t)
	type settings struct {
		members string
		key     [32]byte
		timeout time.Duration
		least   int
		quic    bool
	}
	fromFile := settings{"f1 f2 f3 ", app, 7 * time.Second, 3, false}
	with := func(change func(*settings)) settings {
		s := fromFile
		change(&s)
		return s
	}
	for name, c := range map[string]struct {
		opt  Option
		want settings
	}{
		"none":             {func(*options) {}, fromFile},
		"WithMembers":      {WithMembers(Member{Name: "m1", Key: node, Addrs: []string{"/ip4/127.0.0.1/tcp/1"}}), with(func(s *settings) { s.members = "m1 " })},
		"WithIdentity":     {WithIdentity(otherKey), with(func(s *settings) { s.key = other })},
		"WithTimeout":      {WithTimeout(time.Minute), with(func(s *settings) { s.timeout = time.Minute })},
		"WithMinThreshold": {WithMinThreshold(2), with(func(s *settings) { s.least = 2 })},
		"WithQUIC":         {WithQUIC(), with(func(s *settings) { s.quic = true })},
	} {
		for _, opts := range [][]Option{{WithConfigFile(file), c.opt}, {c.opt, WithConfigFile(file)}} {
			cl, err := Open(t.Context(), opts...)
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			got := settings{key: cl.PublicKey(), timeout: cl.Timeout(), least: cl.opts.minThreshold, quic: cl.opts.quic}
			for _, m := range cl.opts.members {
				got.members += m.Name + " "
			}
			if got != c.want {
				t.Errorf("%s: got %+v, want %+v", name, got, c.want)
			}
			_ = cl.Close()
		}
	}
}

// Files that options make unnecessary are not read and need not exist.
func TestOptionsInPlaceOfFiles(t *testing.T) {
	file, _ := writeConfig(t)
	for _, name := range []string{"cluster.yaml", "client.key"} {
		if err := os.Remove(filepath.Join(filepath.Dir(file), name)); err != nil {
			t.Fatal(err)
		}
	}
	_, key := newTestKey(t)
	node, _ := newTestKey(t)
	members := WithMembers(Member{Name: "m1", Key: node, Addrs: []string{"/ip4/127.0.0.1/tcp/1"}})
	if c, err := Open(t.Context(), WithConfigFile(file), members, WithIdentity(key)); err != nil {
		t.Error(err)
	} else {
		_ = c.Close()
	}
	for _, opt := range []Option{members, WithIdentity(key)} {
		if _, err := Open(t.Context(), WithConfigFile(file), opt); err == nil {
			t.Error("control: a file that is missing is not needed")
		}
	}
}

func TestNameOf(t *testing.T) {
	file, app := writeConfig(t)
	c, err := Open(t.Context(), WithConfigFile(file))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	other, _ := newTestKey(t)
	if c.NameOf(app) != "app" || c.NameOf(other) != "" {
		t.Errorf("%q %q", c.NameOf(app), c.NameOf(other))
	}
}

// Open with a context that has ended makes no client that nobody would close.
func TestOpenLate(t *testing.T) {
	file, _ := writeConfig(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if c, err := Open(ctx, WithConfigFile(file)); c != nil || !errors.Is(err, context.Canceled) {
		t.Errorf("%v, %v", c, err)
	}
}
