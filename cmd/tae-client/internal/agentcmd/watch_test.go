package agentcmd

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/agent/migrate"
	"github.com/tae/tae/internal/secret"
)

// A recorder notes the credentials that it is given, and the errors that are logged.
type recorder struct {
	mu     sync.Mutex
	events []string
}

func (r *recorder) note(event string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, event)
}

func (r *recorder) SetToken(token secret.Bytes) { r.note("token " + string(token.Expose())) }
func (r *recorder) SetVault(*migrate.Forwarder) { r.note("vault") }

func (r *recorder) SetTLS(c *tls.Config) {
	r.note(fmt.Sprint("chain of ", len(c.Certificates[0].Certificate), " for ", c.Certificates[0].Leaf.DNSNames))
}

func (r *recorder) Write(line []byte) (int, error) {
	r.note(string(line))
	return len(line), nil
}

// expect waits for the 10 s that a load may take. Each new event, in sorted order, must contain its part.
func (r *recorder) expect(t *testing.T, parts ...string) {
	t.Helper()
	time.Sleep(10 * time.Second)
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.Sort(r.events)
	if !slices.EqualFunc(r.events, parts, strings.Contains) {
		t.Errorf("got %q, want %q", r.events, parts)
	}
	r.events = nil
}

func certificate(t *testing.T, name string) (cert, key string) {
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte(name[:1]), ed25519.SeedSize))
	template := &x509.Certificate{DNSNames: []string{name}, NotAfter: time.Now().Add(time.Hour)}
	certDER, certErr := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(certErr, keyErr); err != nil {
		t.Fatal(err)
	}
	encode := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return encode("CERTIFICATE", certDER), encode("PRIVATE KEY", keyDER)
}

func TestWatchFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		write := func(name, text string) string {
			file := filepath.Join(dir, name)
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			return file
		}
		cert, key := certificate(t, "old")
		env := map[string]string{"VAULT_ADDR": "https://127.0.0.1:1", "VAULT_CACERT": write("ca.pem", cert)} // never contacted
		f := &agentFlags{token: write("token", strings.Repeat("a", 32)), tlsCert: write("cert.pem", cert), tlsKey: write("key.pem", key),
			vault: migrate.VaultConfig{TokenFile: write("vault-token", "one"), Getenv: func(name string) string { return env[name] }}}
		r := new(recorder)
		f.cfg.Logger = slog.New(slog.NewTextHandler(r, &slog.HandlerOptions{Level: slog.LevelWarn}))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		f.watch(ctx, r, nil)
		time.Sleep(time.Second / 2) // the test acts between two looks at the files
		r.expect(t, "[old]", "token aaa", "vault")

		write("token", "short")
		r.expect(t, "token must contain 32")
		if err := os.Remove(f.token); err != nil {
			t.Fatal(err)
		}
		r.expect(t, "token is missing")
		write("token", strings.Repeat("b", 32))
		r.expect(t, "token bbb")

		cert, key = certificate(t, "new")
		write("cert.pem", cert)
		r.expect(t, "does not match")
		write("key.pem", key)
		r.expect(t, "chain of 1 for [new]")
		write("cert.pem", cert+cert[:len(cert)-3])
		r.expect(t, "cert.pem seems half-written")
		write("cert.pem", cert+cert)
		r.expect(t, "chain of 2 for [new]")

		write("vault-token", "two")
		r.expect(t, "vault")
		write("ca.pem", "")
		r.expect(t, "holds no PEM certificate")
	})
}
