package config

import (
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The examples that users start from must load.
func TestExamples(t *testing.T) {
	cluster, err := LoadCluster("../../../configs/cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if len(cluster.Members) != 4 || len(cluster.Clients) != 3 {
		t.Errorf("%+v", cluster)
	}
	if _, err := LoadPolicy("../../../configs/policy.yaml", cluster); err != nil {
		t.Error(err)
	}
	n, err := LoadNode("../../../configs/node.yaml", nil)
	if err != nil {
		t.Fatal(err)
	}
	if n.Cluster != "../../../configs/cluster.yaml" || n.Passphrase.Credential != "tae" {
		t.Errorf("%+v", n)
	}
	c, err := LoadClient("../../../configs/client.yaml", nil)
	if err != nil || time.Duration(c.Timeout) != 30*time.Second {
		t.Errorf("%+v %v", c, err)
	}
}

func write(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "x.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

const (
	key1 = "ed25519:d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"
	key2 = "ed25519:3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c"
)

// Every error names the file and the field.
func TestClusterErrors(t *testing.T) {
	member := "members: [{index: 1, name: n1, key: \"" + key1 + "\", addrs: [/ip4/127.0.0.1/tcp/1]}"
	for _, c := range []struct{ text, want string }{
		{"", "is empty"},
		{"```yaml\nversion: 1\n```", "line 1 has a Markdown code fence"},
		{"version: 1\ncluster:\u00a0a\n", "line 2 has a no-break space"},
		{"version: 2\ncluster: a\n", "version"},
		{"version: 1\ncluster: A\n", "cluster"},
		{"version: 1\ncluster: a\n", "members"},
		{"version: 1\ncluster: a\ncolour: b\n", "colour"},
		{"version: 1\nversion: 1\n", "already defined"},
		{"version: 1\ncluster: a\n---\nversion: 1\n", "more than one document"},
		{"version: 1\ncluster: a\n" + strings.Replace(member, "index: 1", "index: 2", 1) + "]", "index"},
		{"version: 1\ncluster: a\n" + strings.Replace(member, "name: n1", "name: N1", 1) + "]", "name"},
		{"version: 1\ncluster: a\n" + strings.Replace(member, key1, "ed25519:00", 1) + "]", "public key"},
		{"version: 1\ncluster: a\n" + strings.Replace(member, key1, "ed25519:"+strings.Repeat("0", 64), 1) + "]", "full order"},
		{"version: 1\ncluster: a\n" + strings.Replace(member, "[/ip4/127.0.0.1/tcp/1]", "[]", 1) + "]", "addrs"},
		{"version: 1\ncluster: a\n" + member + ", {index: 2, name: n1, key: \"" + key2 + "\", addrs: [x]}]", "twice"},
		{"version: 1\ncluster: a\n" + member + ", {index: 2, name: n2, key: \"" + key1 + "\", addrs: [x]}]", "also the key"},
		{"version: 1\ncluster: a\n" + member + "]\nclients: {app: \"" + key1 + "\"}", "also the key"},
		{"version: 1\ncluster: a\n" + member + "]\nclients: {app: }", "clients.app"},
	} {
		file := write(t, c.text)
		_, err := LoadCluster(file)
		if !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), file) {
			t.Errorf("%q: %v, want %q and the file", c.text, err, c.want)
		}
	}
}

// What the parser finds is said in the words of the file, with the line.
func TestParseErrors(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"version: 1\nauto_acept: true", `line 2: unknown setting "auto_acept" (known: version, name, `},
		{"version: 1\nauto_accept: ja\nquik: a", `line 2: auto_accept: neither true nor false; line 3: unknown setting "quik"`},
		{"version: 1\nlisten: {a: b}", "line 2: listen: expected a list"},
		{"version: 1\nlimits:\n  workers: many", "line 3: limits.workers: not a whole number"},
		{"version: 1\nmin_epoch_age: 30", "line 2: min_epoch_age: not a duration"},
		{"version: 1\naudit: {max_bytes: 64M}", "line 2: audit.max_bytes: not a size"},
		{"version: 1\naudit.max_bytes: 1000000", "line 2: write audit.max_bytes in nested form, as `audit: {max_bytes: VALUE}`"},
		{`version: "1"`, "line 1: version: must be written without quotes"},
		{"name: n1", "version: missing"},
		{"version: 1\npassphrase: hunter2", "line 2: passphrase: expected the passphrase's location"},
		{"version: 1\n\tname: n1", "line 2: found a tab character"},
	} {
		file := write(t, c.text)
		_, err := LoadNode(file, nil)
		if want := "configuration: " + file + ": " + c.want; !errors.Is(err, ErrConfig) || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", c.text, err, want)
		}
	}
	file := write(t, "version: 1\nclients:\n  app: ed25519:12")
	if _, err := LoadCluster(file); err == nil || !strings.Contains(err.Error(), "line 3: clients.app: a public key must be") {
		t.Error(err)
	}
}

func TestPolicyErrors(t *testing.T) {
	cluster, err := LoadCluster("../../../configs/cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ text, want string }{
		{"version: 1\nclients: {stranger: {orders: {encrypt: true}}}", "stranger"},
		{"version: 1\nclients: {orders-writer: {ORDERS: {encrypt: true}}}", "ORDERS"},
		{"version: 1\nclients: {orders-writer: {orders: {delete: true}}}", "delete"},
		{"version: 1\nclients: {orders-writer: {orders: {encrypt: \"true\"}}}", "line 2: clients.orders-writer.orders.encrypt: must be written without quotes"},
		{"version: 1\nclients: {orders-writer: {orders: [encrypt]}}", "line 2: clients.orders-writer.orders: expected settings"},
		{"version: 1\nclients: {orders-writer: {orders: encrypt}}", "line 2: clients.orders-writer.orders: expected settings"},
		{"version: 1\nclients:\n  orders-writer:\n    *: {encrypt: true}", "line 4: a name or value that begins with * or & must be quoted"},
		{"version: 1\nclients:\n  orders-writer:\t{}\n\torders: {}", "tabs"},
		// 0 would mean that there is no limit.
		{"version: 1\nclients: {orders-writer: {orders: {encrypt: true, limits: {encrypt: {per_second: 0.5}}}}}", "per_second: not a whole number"},
	} {
		if _, err := LoadPolicy(write(t, c.text), cluster); !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.text, err, c.want)
		}
	}
	// A keyset's name may look like such a number.
	if _, err := LoadPolicy(write(t, "version: 1\nclients: {orders-writer: {2026.1: {encrypt: true}}}"), cluster); err != nil {
		t.Error(err)
	}
}

func TestNodeErrors(t *testing.T) {
	const good = "version: 1\nname: n1\ncluster: c\npolicy: p\n"
	for _, c := range []struct{ text, want string }{
		{good, "exactly one"},
		{good + "passphrase: {file: a, credential: b}", "exactly one"},
		{good + "passphrase: {file: a}\nlog_level: loud", "log_level"},
		{good + "passphrase: {file: a}\nlimits: {workers: -1}", "limits"},
		{"version: 1\nname: n1\npolicy: p\n", "cluster"},
	} {
		if _, err := LoadNode(write(t, c.text), nil); !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.text, err, c.want)
		}
	}
}

func TestClientKey(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := SaveClientKey(file, key); err != nil {
		t.Fatal(err)
	}
	got, err := LoadClientKey(file)
	if err != nil || !got.Equal(key) {
		t.Errorf("%v", err)
	}
	if err := SaveClientKey(file, key); err == nil {
		t.Error("an existing key was replaced")
	}
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadClientKey(file); err == nil || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("a key that others can read: %v", err)
	}
	bad := write(t, "tae-client-key-1:secretsecret")
	if _, err := LoadClientKey(bad); err == nil || strings.Contains(err.Error(), "secretsecret") {
		t.Errorf("a malformed key: %v", err)
	}
}

func TestPassphrase(t *testing.T) {
	file := write(t, "secret\n")
	p, err := Passphrase{File: file}.Read()
	if err != nil || string(p.Expose()) != "secret" {
		t.Errorf("%v", err)
	}
	if _, err := (Passphrase{File: write(t, "\n")}).Read(); !errors.Is(err, ErrConfig) {
		t.Errorf("an empty passphrase: %v", err)
	}
	t.Setenv("CREDENTIALS_DIRECTORY", filepath.Dir(file))
	if p, err = (Passphrase{Credential: "x.yaml"}).Read(); err != nil || string(p.Expose()) != "secret" {
		t.Errorf("credential: %v", err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	w.WriteString("through a pipe")
	w.Close()
	t.Setenv("PASS_FD", strconv.Itoa(int(r.Fd())))
	if p, err = (Passphrase{FDEnv: "PASS_FD"}).Read(); err != nil || string(p.Expose()) != "through a pipe" {
		t.Errorf("descriptor: %v", err)
	}
	r.Close() // Read has closed the descriptor; the garbage collector would close whatever has its number then
	t.Setenv("PASS_FD", "none")
	if _, err = (Passphrase{FDEnv: "PASS_FD"}).Read(); !errors.Is(err, ErrConfig) {
		t.Errorf("no descriptor: %v", err)
	}
}
