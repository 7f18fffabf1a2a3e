package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/node/policy"
)

// accessVersion1 is frozen: later releases must find no change in it.
const accessVersion1 = `{"version":1,"clients":{"shop":{"entry *":"listed","entry cards":"listed",
"key ed25519:0100000000000000000000000000000000000000000000000000000000000000 (fingerprint 660d6228cb8bfc573d5a817e32bc5dfa)":"active",
"limit *=decrypt":"per_second 0, burst 0, per_day 9","right *=decrypt":"granted until 1970-01-01T00:01:00Z","right *=encrypt":"granted"}}}`

func TestAccessChangesAreLoggedOnce(t *testing.T) {
	dir, err := disk.OS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	first, second := config.PublicKey{1}, config.PublicKey{2}
	named := func(k config.PublicKey) string { return fmt.Sprintf("key %v (fingerprint %s)", k, k.Fingerprint()) }
	cluster := &config.Cluster{Clients: map[string]config.PublicKey{"shop": first}}
	entries := map[string]config.PolicyRights{"cards": {}, "*": {
		Encrypt: true, Decrypt: true, Expires: map[string]config.Time{"decrypt": 60}, Limits: &config.PolicyLimits{Decrypt: config.Limit{PerDay: 9}},
	}}
	rights := &config.Policy{Clients: map[string]map[string]config.PolicyRights{"shop": entries}}

	var fault error
	store := func(text string) {
		if err := dir.WriteFileAtomic(accessFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	restart := func(want ...string) (loadErr error) {
		t.Helper()
		var got []string
		a := &accessLog{dir: dir, append: func(l audit.Line, _ bool) error {
			if fault == nil {
				got = append(got, l.Client+", "+l.Detail)
			}
			return fault
		}}
		loadErr = a.load()
		err := a.record(policy.NewRules(cluster, rights).Terms(), whileStopped)
		if err != fault || a.behind != (fault != nil) || !slices.Equal(got, want) {
			t.Fatalf("got %q, %v; want %q, %v", got, err, want, fault)
		}
		return loadErr
	}
	store(accessVersion1)
	restart()

	delete(entries, "cards")
	fault = syscall.ENOSPC
	restart()
	fault = nil
	restart("shop, found at start: entry cards removed")
	restart()

	clear(entries)
	restart("shop, found at start: entry * removed; limit *=decrypt removed; right *=decrypt removed; right *=encrypt removed")
	for _, damaged := range []string{"", accessVersion1[:50], `{"version":2,"clients":{}}`} {
		store(damaged)
		if restart("shop, initial state: "+named(first)+" active") == nil {
			t.Errorf("%q: got no error", damaged)
		}
	}

	if err := os.Truncate(filepath.Join(dir.Path(), accessFile), maxAccessBytes+1); err != nil {
		t.Fatal(err)
	}
	if err := (&accessLog{dir: dir}).load(); err == nil || !strings.Contains(err.Error(), "the limit is") {
		t.Errorf("a file above the limit: %v", err)
	}
	if err := os.Truncate(filepath.Join(dir.Path(), accessFile), 0); err != nil {
		t.Fatal(err)
	}
	restart("shop, initial state: " + named(first) + " active")

	cluster.Clients["shop"] = second
	cluster.ClientKeys = map[string]config.ClientKeys{"shop": {Retired: []config.PublicKey{first}}}
	restart("shop, found at start: " + named(first) + " retired; " + named(second) + " active")
	clear(cluster.Clients)
	restart("shop, found at start: " + named(first) + " removed; " + named(second) + " removed")
}
