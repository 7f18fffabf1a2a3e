package agent

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/tae/tae/internal/secret"
)

const testToken = "0123456789abcdef0123456789abcdef"

// guarded reports the status of a request that gets past the guard or not.
func guarded(g *guard, change func(*http.Request)) int {
	g.next = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	g.log = slog.New(slog.DiscardHandler)
	r := httptest.NewRequest(http.MethodPost, "http://127.0.0.1:8200/v1/transit/encrypt/k", nil)
	r.Header.Set("X-Vault-Token", testToken)
	change(r)
	w := httptest.NewRecorder()
	g.ServeHTTP(w, r)
	return w.Code
}

// Pages in a local browser do not get through, whatever they can send, and neither does
// who does not know the token. Every control is the same request without the one thing.
func TestGuard(t *testing.T) {
	token := secret.New([]byte(testToken))
	tcp := func() *guard { return &guard{token: func() *secret.Bytes { return &token }, loopback: true} }
	none := func(*http.Request) {}
	if code := guarded(tcp(), none); code != http.StatusOK {
		t.Fatalf("control: %d", code)
	}
	for name, change := range map[string]func(*http.Request){
		"page":                 func(r *http.Request) { r.Header.Set("Origin", "https://evil.example") },
		"page, no referrer":    func(r *http.Request) { r.Header.Set("Origin", "null") },
		"page, fetch metadata": func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") },
		"rebound name":         func(r *http.Request) { r.Host = "evil.example:8200" },
		"name like loopback":   func(r *http.Request) { r.Host = "127.0.0.1.evil.example" },
		"localhost as suffix":  func(r *http.Request) { r.Host = "evil.localhost" },
		"no host":              func(r *http.Request) { r.Host = "" },
		"other address":        func(r *http.Request) { r.Host = "192.0.2.1:8200" },
		"any address":          func(r *http.Request) { r.Host = "0.0.0.0:8200" },
		"no token":             func(r *http.Request) { r.Header.Del("X-Vault-Token") },
		"wrong token":          func(r *http.Request) { r.Header.Set("X-Vault-Token", testToken[1:]+"0") },
		"longer token":         func(r *http.Request) { r.Header.Set("X-Vault-Token", testToken+"0") },
		"part of the token":    func(r *http.Request) { r.Header.Set("X-Vault-Token", testToken[:31]) },
	} {
		if code := guarded(tcp(), change); code != http.StatusForbidden {
			t.Errorf("%s: status %d", name, code)
		}
	}
	for name, change := range map[string]func(*http.Request){
		"localhost": func(r *http.Request) { r.Host = "localhost:8200" },
		"IPv6":      func(r *http.Request) { r.Host = "[::1]:8200" },
		"no port":   func(r *http.Request) { r.Host = "127.0.0.1" },
		"bearer": func(r *http.Request) {
			r.Header.Del("X-Vault-Token")
			r.Header.Set("Authorization", "Bearer "+testToken)
		},
		"health without token": func(r *http.Request) { r.URL.Path = healthPath; r.Header.Del("X-Vault-Token") },
	} {
		if code := guarded(tcp(), change); code != http.StatusOK {
			t.Errorf("%s: status %d", name, code)
		}
	}
	// Health is guarded from pages too; on a Unix socket no token is asked for, and Host
	// means nothing.
	if code := guarded(tcp(), func(r *http.Request) { r.URL.Path = healthPath; r.Host = "evil.example" }); code != http.StatusForbidden {
		t.Errorf("health of a rebound name: %d", code)
	}
	unix := &guard{}
	if code := guarded(unix, func(r *http.Request) { r.Header.Del("X-Vault-Token"); r.Host = "whatever" }); code != http.StatusOK {
		t.Errorf("unix: %d", code)
	}
	if code := guarded(unix, func(r *http.Request) { r.Header.Set("Origin", "https://evil.example") }); code != http.StatusForbidden {
		t.Errorf("unix, page: %d", code)
	}
}
