//go:build system

package requests

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/taetest"
)

// What nodes log, at the finest level and when things go wrong, holds no plaintext,
// associated data, passphrase or stored key.
func TestLogsHoldNoSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		core := zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig()), zapcore.Lock(zapcore.AddSync(&log)), zap.DebugLevel)
		c := scenarios.NewCluster(t, 3, 2, scenarios.WithZap(zap.New(core)), taetest.WithClient("app", taetest.Rights{Encrypt: true, Decrypt: true}), taetest.WithClient("none", taetest.Rights{}))
		k := c.Client("app").Keyset("default")
		object, err := k.Encrypt(t.Context(), []byte("sentinel-plaintext"), []byte("sentinel-aad"))
		if err != nil {
			t.Fatal(err)
		}
		c.Network.Lie(2, func(_, answer []byte) []byte { answer[len(answer)-1] ^= 1; return answer })
		var said []error
		for range 3 {
			if _, err := k.Decrypt(t.Context(), object, []byte("sentinel-aad")); err != nil {
				t.Fatal(err)
			}
			_, err := k.Decrypt(t.Context(), object, []byte("sentinel-other"))
			said = append(said, err)
			_, err = c.Client("none").Keyset("default").Decrypt(t.Context(), object, []byte("sentinel-aad"))
			said = append(said, err)
		}
		c.Stop(1)
		c.Start(1)
		text := log.String()
		for _, err := range said {
			text += err.Error()
		}
		if !strings.Contains(text, "key generation") || !strings.Contains(text, client.ErrDenied.Error()) {
			t.Fatal("nothing was logged: the test looks at the wrong place")
		}
		secrets := []string{"sentinel", string(clusterstate.Passphrase)}
		for i := 1; i <= 3; i++ {
			secrets = append(secrets, hex.EncodeToString(c.Nodes[i].Key.Seed()))
		}
		secrets = append(secrets, hex.EncodeToString([]byte("sentinel")))
		for _, s := range secrets {
			if strings.Contains(strings.ReplaceAll(text, `"software":"taetest"`, ""), s) {
				t.Errorf("a secret is in the log or in an error")
			}
		}
	})
}

// sink collects data that must not contain secrets.
type sink struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *sink) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *sink) Sync() error { return nil }

// secretsOf are a node's keys, read from its disk as it would read them.
func secretsOf(t *testing.T, c *scenarios.Cluster, i int) map[string][]byte {
	t.Helper()
	sealer, err := store.OpenSealer(c.Disk(i), secret.Copy(clusterstate.Passphrase))
	if err != nil {
		t.Fatal(err)
	}
	files, err := c.Disk(i).List("keysets")
	if err != nil {
		t.Fatal(err)
	}
	secrets := map[string][]byte{fmt.Sprintf("node key of n%d", i): c.Nodes[i].Key.Seed()}
	for _, f := range files {
		state, err := sealer.Read("keysets/" + f)
		if err != nil {
			t.Fatal(err)
		}
		a, err := keygen.Restore(state, 0, c.Nodes[i].Key)
		if err != nil {
			t.Fatal(err)
		}
		for j, k := range a.Keys() {
			secrets[fmt.Sprintf("key %d of n%d in %s", j, i, f)] = k.Expose()
		}
	}
	return secrets
}

// leaks names the secrets that are in b, as they are or as text.
func leaks(secrets map[string][]byte, b []byte) (names []string) {
	for name, s := range secrets {
		for _, form := range [][]byte{s, []byte(hex.EncodeToString(s)), []byte(base64.StdEncoding.EncodeToString(s)), []byte(base64.RawURLEncoding.EncodeToString(s)), []byte(fmt.Sprint(s))} {
			if bytes.Contains(b, form) {
				names = append(names, name)
				break
			}
		}
	}
	return names
}

// No key, plaintext or associated data ever occurs in logs, errors, audit records,
// messages, at the operations port or on a node's disk, whatever the cluster does.
func TestGameSentinels(t *testing.T) {
	t.Parallel()
	for _, opts := range [][]taetest.Option{nil, {taetest.WithTAE3()}} {
		var log, wire, errs sink
		core := zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig()), &log, zap.DebugLevel)
		records := t.TempDir()
		c := scenarios.NewCluster(t, 3, 2, append(opts, scenarios.WithZap(zap.New(core)), taetest.WithAudit(records), taetest.WithMetrics(), taetest.WithoutKeyset())...)
		for i := 1; i <= 3; i++ {
			c.Network.Lie(i, func(req, resp []byte) []byte {
				_, _ = wire.Write(req)
				_, _ = wire.Write(resp)
				return resp
			})
		}
		c.Create("default")
		k := c.Client("app").Keyset("default")
		plaintext, aad := []byte("PLAINTEXT-SENTINEL-0123456789"), []byte("ASSOCIATED-DATA-SENTINEL-01234")
		object, err := k.Encrypt(t.Context(), plaintext, aad)
		if err != nil {
			t.Fatal(err)
		}
		c.Rotate("default")
		store := &client.MemoryStore{}
		store.Put("object", object)
		for _, err := range k.Rotate(t.Context(), store, client.RotateOptions{}) {
			if err != nil {
				t.Fatal(err)
			}
		}
		if got, err := k.Decrypt(t.Context(), store.Get("object"), aad); err != nil || !bytes.Equal(got, plaintext) {
			t.Fatal(err)
		}
		object[len(object)-1] ^= 1
		for _, provoke := range []func() error{
			func() error { _, err := k.Decrypt(t.Context(), object, aad); return err },
			func() error { _, err := k.Decrypt(t.Context(), store.Get("object"), nil); return err },
			func() error { _, err := c.Node(1).Destroy("default", 2); return err },
			func() error {
				_, err := c.Client("app").Keyset("other").Encrypt(t.Context(), plaintext, aad)
				return err
			},
		} {
			err := provoke()
			if err == nil {
				t.Error("an operation that must fail succeeds")
			}
			fmt.Fprintf(&errs, "%v %+v %#v\n", err, err, err)
		}
		secrets := map[string][]byte{"plaintext": plaintext, "associated data": aad, "client key": c.Keys["app"].Seed(), "passphrase": clusterstate.Passphrase}
		for i := 1; i <= 3; i++ {
			for name, s := range secretsOf(t, c, i) {
				secrets[name] = s
			}
		}
		if len(secrets) < 10 {
			t.Fatalf("only %d secrets", len(secrets))
		}
		time.Sleep(50 * time.Millisecond)
		places := map[string][]byte{"the log": log.b.Bytes(), "messages": wire.b.Bytes(), "errors": errs.b.Bytes(), "disks": nil, "audit records": nil, "the operations port": nil}
		for i := 1; i <= 3; i++ {
			for _, dir := range []string{".", "keysets"} {
				files, _ := c.Disk(i).List(dir)
				for _, f := range files {
					if b, err := c.Disk(i).ReadFile(filepath.Join(dir, f)); err == nil {
						places["disks"] = append(places["disks"], b...)
					}
				}
			}
			ask := scenarios.OpsOf(t, c, i)
			for _, path := range []string{"/readyz", "/statusz", "/metrics"} {
				_, body := ask(path)
				places["the operations port"] = append(places["the operations port"], body...)
			}
			files, err := filepath.Glob(filepath.Join(records, "*", "audit-*"))
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range files {
				b, err := os.ReadFile(f)
				if err != nil {
					t.Fatal(err)
				}
				places["audit records"] = append(places["audit records"], b...)
			}
		}
		for place, b := range places {
			if len(b) == 0 {
				t.Errorf("nothing was collected of %s", place)
			}
			if names := leaks(secrets, b); len(names) > 0 {
				t.Errorf("%v in %s", names, place)
			}
			// Control: a secret that is there is found.
			if names := leaks(secrets, append(bytes.Clone(b), hex.EncodeToString(plaintext)...)); len(names) != 1 {
				t.Errorf("control: %v", names)
			}
		}
	}
}
