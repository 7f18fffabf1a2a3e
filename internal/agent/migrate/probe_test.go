package migrate

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestProbeKeepsATokenThatMayNotReadTheKey(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Vault-Token") != "first" {
			t.Error("the token's file was read again")
		}
		if r.Method == http.MethodGet {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		fmt.Fprint(w, `{"data":{"batch_results":[{"error":"message authentication failed"}]}}`)
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "token")
	setToken := func(token string) {
		if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	setToken("first")
	environment := map[string]string{"VAULT_ADDR": server.URL}
	v, err := NewVault(VaultConfig{Mount: "transit", Key: "orders", TokenFile: file, Getenv: func(name string) string { return environment[name] }})
	if err != nil {
		t.Fatal(err)
	}
	setToken("second")
	if warnings, err := v.Probe(t.Context()); err != nil || len(warnings) > 0 {
		t.Errorf("got %v and the warnings %v, want neither", err, warnings)
	}
}
