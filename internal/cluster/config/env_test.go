package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const nodeFile = `version: 1
name: n1
cluster: c
policy: p
passphrase: {credential: tae}
log_level: ""
limits: {workers: 3}
listen: []
quic: true
`

func find(t *testing.T, list []Setting, name string) Setting {
	t.Helper()
	for _, s := range list {
		if s.Name == name {
			return s
		}
	}
	t.Fatalf("no setting %s", name)
	return Setting{}
}

// The environment comes before the file, the file before the default, and each value says
// which it was.
func TestEnvironmentComesFirst(t *testing.T) {
	file := write(t, nodeFile)
	plain, err := LoadNode(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	if s := find(t, plain.Settings(map[string]string{"listen": "there"}), "listen"); s.Value != "there" || s.From != Default {
		t.Errorf("an empty list: %+v", s)
	}
	n, err := LoadNode(file, []string{"HOME=/", "TAE_NODE_LIMITS_WORKERS=5", "TAE_NODE_PASSPHRASE_FILE=secrets/pass", "TAE_NODE_QUIC=false",
		"TAE_NODE_LISTEN=/ip4/127.0.0.1/tcp/1,/ip6/::1/tcp/1", "TAE_NODE_MIN_EPOCH_AGE=90s", "TAE_CLIENT_TIMEOUT=1s", "TAE_CONFIG=x"})
	if err != nil {
		t.Fatal(err)
	}
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	pass := filepath.Join(here, "secrets/pass")
	if n.Limits.Workers != 5 || n.QUIC || len(n.Listen) != 2 || n.EpochAge() != 90*time.Second || n.Passphrase != (Passphrase{File: pass}) {
		t.Errorf("%+v", n)
	}
	list := n.Settings(map[string]string{"limits.in_flight": "77"})
	for _, want := range []Setting{
		{"name", "n1", file, "TAE_NODE_NAME"},
		{"cluster", filepath.Join(filepath.Dir(file), "c"), file, "TAE_NODE_CLUSTER"},
		{"limits.workers", "5", "TAE_NODE_LIMITS_WORKERS", "TAE_NODE_LIMITS_WORKERS"},
		{"limits.in_flight", "77", Default, "TAE_NODE_LIMITS_IN_FLIGHT"},
		{"passphrase.file", pass, "TAE_NODE_PASSPHRASE_FILE", "TAE_NODE_PASSPHRASE_FILE"},
		{"passphrase.credential", "", Default, "TAE_NODE_PASSPHRASE_CREDENTIAL"},
		{"min_epoch_age", "1m30s", "TAE_NODE_MIN_EPOCH_AGE", "TAE_NODE_MIN_EPOCH_AGE"},
		{"quic", "false", "TAE_NODE_QUIC", "TAE_NODE_QUIC"},
		{"auto_accept", "false", Default, "TAE_NODE_AUTO_ACCEPT"},
		{"log_level", "info", Default, "TAE_NODE_LOG_LEVEL"},
		{"audit.dir", filepath.Join(filepath.Dir(file), "audit"), Default, "TAE_NODE_AUDIT_DIR"},
	} {
		if got := find(t, list, want.Name); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}

// What a variable says is checked like what a file says, and a variable that means nothing
// is refused. No error shows a value: it may be a secret in the wrong place.
func TestEnvironmentErrors(t *testing.T) {
	for _, c := range []struct{ entry, want string }{
		{"TAE_NODE_WORKERS=hunter2", "unknown setting"},
		{"TAE_NODE_LIMITS_WORKERS=hunter2", "whole number"},
		{"TAE_NODE_LIMITS_WORKERS=-1", "must not be negative"},
		{"TAE_NODE_LIMITS_WORKERS=", "set but empty"},
		{"TAE_NODE_QUIC=hunter2", "neither true nor false"},
		{"TAE_NODE_MIN_EPOCH_AGE=hunter2", "duration"},
		{"TAE_NODE_VERSION=1", "unknown setting"},
		{"TAE_NODE_PASSPHRASE=hunter2", "secrets are not read from the environment"},
		{"TAE_PASSPHRASE=hunter2", "TAE_NODE_PASSPHRASE_FILE"},
		{"TAE_CLIENT_KEY=hunter2", "TAE_CLIENT_KEY_FILE"},
		{"TAE_NODE_PORT=hunter2", "unknown setting"},
	} {
		_, err := LoadNode(write(t, nodeFile), []string{c.entry})
		name, _, _ := strings.Cut(c.entry, "=")
		if !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", c.entry, err, c.want)
		}
		if !strings.Contains(err.Error(), name) {
			t.Errorf("%s: the error does not name it: %v", c.entry, err)
		}
	}
	if _, err := LoadNode(write(t, nodeFile), []string{"TAE_NODE_PASSPHRASE_FILE=a", "TAE_NODE_PASSPHRASE_FD_ENV=B"}); err == nil || !strings.Contains(err.Error(), "exactly one") {
		t.Errorf("two sources of the passphrase: %v", err)
	}
	// The variable with the descriptor's number may have any name.
	file := write(t, strings.Replace(nodeFile, "credential: tae", "fd_env: TAE_FD", 1))
	if _, err := LoadNode(file, []string{"TAE_FD=3"}); err != nil {
		t.Error(err)
	}
	if _, err := LoadNode(write(t, nodeFile), []string{"TAE_FD=3"}); err == nil {
		t.Error("TAE_FD is accepted though nothing names it")
	}
}

// What Kubernetes sets for services called tae and tae-node is no mistake in a setting.
func TestServiceVariables(t *testing.T) {
	environ := []string{"TAE_SERVICE_HOST=10.0.0.1", "TAE_SERVICE_PORT=7700", "TAE_SERVICE_PORT_PEERS=7700", "TAE_PORT=tcp://10.0.0.1:7700",
		"TAE_PORT_7700_TCP=tcp://10.0.0.1:7700", "TAE_NODE_PORT_7700_TCP_PROTO=tcp", "TAE_NODE_PORT_7700_TCP_PORT=7700", "TAE_NODE_PORT_7700_TCP_ADDR=10.0.0.1", "TAE_NODE_SERVICE_HOST=10.0.0.1"}
	if _, err := LoadNode(write(t, nodeFile), environ); err != nil {
		t.Error(err)
	}
}

// Every setting of both files can be set by a variable: none is of a kind that set does not
// know.
func TestEverySettingHasAVariable(t *testing.T) {
	seen := 0
	for prefix, v := range map[string]any{NodeVariables: new(Node), clientVariables: new(Client)} {
		for _, l := range leaves(v) {
			ok := false
			for _, text := range []string{"true", "7", "7s"} {
				environ := []string{variable(prefix, l.name) + "=" + text}
				if err := overrides(environ, prefix, v, origins{}); err == nil {
					ok = true
				}
			}
			if !ok {
				t.Errorf("%s cannot be set", l.name)
			}
			seen++
		}
	}
	if seen < 20 {
		t.Errorf("%d settings", seen)
	}
	for p := range paths {
		known := false
		for _, v := range []any{new(Node), new(Client)} {
			for _, l := range leaves(v) {
				known = known || l.name == p
			}
		}
		if !known {
			t.Errorf("no setting %s", p)
		}
	}
}

func TestClientEnvironment(t *testing.T) {
	file := write(t, "version: 1\ncluster: c\nkey_file: k\n")
	c, err := LoadClient(file, []string{"TAE_CLIENT_TIMEOUT=5s", "TAE_CLIENT_KEY_FILE=/run/key"})
	if err != nil || c.KeyFile != "/run/key" || time.Duration(c.Timeout) != 5*time.Second {
		t.Errorf("%+v %v", c, err)
	}
	if s := find(t, c.Settings(3), "min_threshold"); s.Value != "3" || s.From != Default {
		t.Errorf("%+v", s)
	}
	if s := find(t, c.Settings(3), "key_file"); s.From != "TAE_CLIENT_KEY_FILE" {
		t.Errorf("%+v", s)
	}
	if c, err = LoadClient(file, nil); err != nil {
		t.Fatal(err)
	}
	if s := find(t, c.Settings(3), "timeout"); s.From != Default || s.Value != "30s" {
		t.Errorf("%+v", s)
	}
}

func TestLongValueDoesNotWidenSettings(t *testing.T) {
	long := strings.Repeat("x", 2000)
	var out strings.Builder
	err := PrintSettings(&out, []Setting{{Name: "backup.recipients", Value: long}, {Name: "name", Value: "n1"}})
	if table, whole := strings.CutSuffix(out.String(), "backup.recipients: "+long+"\n"); err != nil || !whole || len(table) > 3*80 {
		t.Errorf("got %q and error %v, want three short lines and then the value", &out, err)
	}
}
