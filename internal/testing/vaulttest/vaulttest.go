// Package vaulttest runs a real Vault on loopback for tests and benchmarks.
package vaulttest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/testtier"
)

// A Server is anything that speaks Vault's HTTP API.
type Server struct{ URL, Token string }

// Start runs a dev server until the test ends. It has the transit keys default and derived,
// and its token is periodic, as an application's would be.
func Start(t testing.TB) Server {
	t.Helper()
	s, _ := StartStoppable(t)
	return s
}

// StartStoppable is Start, and also returns a function that kills the server.
func StartStoppable(t testing.TB) (s Server, stop func()) {
	t.Helper()
	addr := FreeAddress(t)
	s = Server{"http://" + addr, "root"}
	stop = s.Launch(t, "Root Token:", "-dev", "-dev-no-store-token", "-dev-root-token-id="+s.Token, "-dev-listen-address="+addr)
	s.Post(t, "sys/mounts/transit", `{"type":"transit"}`)
	s.Post(t, "transit/keys/default", `{}`)
	s.Post(t, "transit/keys/derived", `{"derived":true}`)
	s.Post(t, "auth/token/create", `{"id":"periodic","period":"768h"}`)
	return Server{s.URL, "periodic"}, stop
}

// FreeAddress reserves a loopback address until the test ends. It also reserves the next port, on which Vault
// listens too.
func FreeAddress(t testing.TB) string {
	t.Helper()
	for {
		ports, release, err := loopback.FreePorts(1)
		must.Succeed(t, err)
		t.Cleanup(release)
		if next, err := loopback.ReservePort(ports[0] + 1); err == nil {
			t.Cleanup(func() { next.Close() })
			return fmt.Sprint("127.0.0.1:", ports[0])
		}
	}
}

// Env returns an environment that points clients at s, without the user's own settings.
func (s Server) Env(t testing.TB) []string {
	return []string{"VAULT_ADDR=" + s.URL, "VAULT_TOKEN=" + s.Token, "HOME=" + t.TempDir(), "CHECKPOINT_DISABLE=1",
		"DBUS_SESSION_BUS_ADDRESS=/dev/null", // or vault may start a session bus
		"PATH=" + os.Getenv("PATH"), "NODE_PATH=" + os.Getenv("NODE_PATH")}
}

// Launch runs `vault server` with s.Env and waits until it has printed ready.
func (s Server) Launch(t testing.TB, ready string, args ...string) (stop func()) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "vault.log"))
	must.Succeed(t, err)
	defer log.Close()
	cmd := exec.Command(testtier.Program(t, "vault"), append([]string{"server"}, args...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = s.Env(t), log, log
	must.Succeed(t, cmd.Start())
	stop = func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	t.Cleanup(stop)
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		printed, err := os.ReadFile(log.Name())
		if bytes.Contains(printed, []byte(ready)) {
			return stop
		}
		if err != nil || time.Now().After(deadline) {
			t.Fatalf("vault did not print %q: %v\n%s", ready, err, printed)
		}
	}
}

// Do sends a request to a path under /v1/. An empty value in header removes the field.
func (s Server) Do(t testing.TB, method, path, body string, header map[string]string) (int, []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, s.URL+"/v1/"+path, strings.NewReader(body))
	must.Succeed(t, err)
	req.Header.Set("X-Vault-Token", s.Token)
	for name, value := range header {
		if req.Header.Set(name, value); value == "" {
			req.Header.Del(name)
		}
	}
	resp, err := http.DefaultClient.Do(req)
	must.Succeed(t, err)
	defer resp.Body.Close()
	response, err := io.ReadAll(resp.Body)
	must.Succeed(t, err)
	return resp.StatusCode, response
}

// Data is what transit returns for one item.
type Data struct {
	Ciphertext string
	Plaintext  []byte
}

// Post sends a request that must succeed.
func (s Server) Post(t testing.TB, path, body string) Data {
	t.Helper()
	code, response := s.Do(t, http.MethodPost, path, body, nil)
	var reply struct{ Data Data }
	if code != http.StatusNoContent && (code != http.StatusOK || json.Unmarshal(response, &reply) != nil) {
		t.Fatalf("%s: status %d: %.500s", path, code, response)
	}
	return reply.Data
}
