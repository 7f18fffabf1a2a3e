package devcluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/must"
)

func unmadeCluster(t *testing.T) *Cluster {
	c := &Cluster{o: Options{Dir: t.TempDir(), Nodes: 2, AccessApprovals: 2, Guests: []string{"guest"}}, unlock: func() {}}
	t.Cleanup(func() { c.unlock() })
	return c
}

func TestNewClusterKeepsForeignFiles(t *testing.T) {
	for _, name := range []string{"n2", "client.key", "client.yaml", "guest.key", "guest.yaml", "access.yaml", "client-cluster.yaml"} {
		for _, interrupted := range []bool{false, true} {
			c := unmadeCluster(t)
			if interrupted {
				must.Succeed(t, c.claim(c.dir(1)))
			}
			path := filepath.Join(c.o.Dir, name)
			must.Succeed(t, os.WriteFile(path, []byte("mine"), 0o600))

			if err := c.prepare(); !errors.Is(err, ErrUsage) || !strings.Contains(err.Error(), path) {
				t.Fatalf("%s, interrupted %v: got %v, want a refusal that names it", name, interrupted, err)
			}
			if got, err := os.ReadFile(path); string(got) != "mine" {
				t.Errorf("%s, interrupted %v: got %q, %v; want it unchanged", name, interrupted, got, err)
			}
		}
	}
}

func TestInterruptedStartIsRepeated(t *testing.T) {
	c := unmadeCluster(t)
	first, err := c.makeClient(ClientName)
	must.Succeed(t, err)

	must.Succeed(t, c.checkVacant())
	if second, err := c.makeClient(ClientName); err != nil || second == first {
		t.Errorf("got the key %v, %v; want a new one", second, err)
	}
}

func TestResetReplacesOnlyUnchangedFiles(t *testing.T) {
	c := unmadeCluster(t)
	_, err := c.makeClient(ClientName)
	must.Succeed(t, err)
	must.Succeed(t, os.Mkdir(c.dir(1), 0o700))
	must.Succeed(t, c.finish())
	if err := c.checkVacant(); !errors.Is(err, ErrUsage) {
		t.Errorf("with a node's directory: got %v, want a refusal", err)
	}

	must.Succeed(t, os.Remove(c.dir(1)))
	must.Succeed(t, c.checkVacant())

	key, _ := c.clientFiles(ClientName)
	must.Succeed(t, os.Chtimes(key, time.Time{}, time.Now().Add(time.Minute))) // all keys have one size
	if err := c.checkVacant(); !errors.Is(err, ErrUsage) {
		t.Errorf("with another key: got %v, want a refusal", err)
	}
}

func TestFrozenStamps(t *testing.T) {
	for line, replaceable := range map[string]bool{
		"v1 client.key 3 1700000000000000000": true,
		"v1 client.key 3 1700000001000000000": false,
		"v2 client.key 3 1700000000000000000": false,
	} {
		c := unmadeCluster(t)
		key, modified := filepath.Join(c.o.Dir, "client.key"), time.Unix(1700000000, 0)
		must.Succeed(t, os.WriteFile(key, []byte("key"), 0o600))
		must.Succeed(t, os.Chtimes(key, modified, modified))
		must.Succeed(t, os.WriteFile(filepath.Join(c.o.Dir, "dev.made"), []byte(line+"\n"), 0o600))

		if err := c.checkVacant(); (err == nil) != replaceable {
			t.Errorf("%s: got %v, want replaceable: %v", line, err, replaceable)
		}
	}
}
