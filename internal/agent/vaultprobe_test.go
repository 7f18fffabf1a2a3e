package agent

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/taetest"
)

// The tests in internal/testing/e2e show that a real Vault responds like this.
func TestProbeWarnsOnlyOfFaults(t *testing.T) {
	c := taetest.NewCluster(t, 3, 2)
	c.Create("native")
	grant(c, config.PolicyRights{Encrypt: true, Decrypt: true}, 1, 2, 3)
	const (
		rejected   = `{"data":{"batch_results":[{"error":"message authentication failed"}]}}`
		random     = `{"data":{"batch_results":[{"ciphertext":"a"},{"ciphertext":"b"}]}}`
		repeated   = `{"data":{"batch_results":[{"ciphertext":"a"},{"ciphertext":"a"}]}}`
		convergent = `{"data":{"convergent_encryption":true}}`
	)
	type replies = map[string]string // by path; any other path gets the case's status
	one, both := []string{"default"}, []string{"default", "native"}
	for name, test := range map[string]struct {
		served   []string
		encrypts bool
		replies  replies
		status   int
		warnings int
		text     string
	}{
		"may only decrypt":       {served: one, replies: replies{"decrypt/default": rejected}, status: 403},
		"ordinary key":           {served: one, replies: replies{"decrypt/default": rejected, "keys/default": `{"data":{}}`}, status: 403},
		"a keyset without a key": {replies: replies{"decrypt/default": rejected}, status: 400},
		"a named one without":    {served: both, replies: replies{"decrypt/default": rejected}, status: 403},
		"may encrypt":            {encrypts: true, replies: replies{"decrypt/default": rejected, "encrypt/default": random}, status: 403},

		"dead token":  {served: one, status: 403, warnings: 1, text: "the token must be valid"},
		"wrong mount": {status: 404, warnings: 2, text: "--vault-mount"},
		"sealed":      {status: 503, warnings: 1, text: "status 503"},
		"convergent key": {replies: replies{"decrypt/default": rejected, "keys/default": convergent}, status: 403,
			warnings: 1, text: "convergent"},
		"convergent key that may not be read": {encrypts: true, replies: replies{"decrypt/default": rejected, "encrypt/default": repeated},
			status: 403, warnings: 1, text: "convergent"},
		"may not encrypt": {encrypts: true, replies: replies{"decrypt/default": rejected}, status: 403, warnings: 1, text: "encrypt/default"},
		"no key to encrypt with": {served: both, encrypts: true, replies: replies{"decrypt/default": rejected, "encrypt/default": random},
			status: 400, warnings: 1, text: "decrypt/native"},
	} {
		var log lockedBuffer
		logger := slog.New(slog.NewTextHandler(&log, nil))
		a := newAgent(t, c, Config{Keysets: test.served, VaultEncrypts: test.encrypts, Logger: logger})
		metrics := a.EnableMetrics().Handler()
		withVault(t, a).replace(func(w http.ResponseWriter, r *http.Request) {
			path := strings.TrimPrefix(r.URL.Path, "/v1/transit/")
			if path == "encrypt/native" {
				t.Errorf("%s: got an encryption, which could create the key", name)
			}
			if reply, ok := test.replies[path]; ok {
				fmt.Fprint(w, reply)
			} else {
				fail(w, test.status, "no")
			}
		})
		a.probeVault(t.Context())
		got := log.String()
		if strings.Contains(got, "accepts the token") && strings.Contains(got, "problem with") {
			t.Errorf("%s: got %q, want no report of success beside a problem", name, got)
		}
		if strings.Count(got, "level=WARN") != test.warnings || !strings.Contains(got, test.text) {
			t.Errorf("%s: got %q, want %d warnings and %q", name, got, test.warnings, test.text)
		}

		scrape := httptest.NewRecorder()
		metrics.ServeHTTP(scrape, httptest.NewRequest("GET", "/metrics", nil))
		page := scrape.Body.String()
		if !strings.Contains(page, `tae_client_vault_values_total{keyset="default",result="failed"} 0`) || strings.Contains(page, "vault_last_use") {
			t.Errorf("%s: want counts of 0 and no time of last use after a probe", name)
		}
	}
}

func TestStopDuringProbe(t *testing.T) {
	var log lockedBuffer
	a := newAgent(t, taetest.NewCluster(t, 3, 2), Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	vault := withVault(t, a)
	vault.replace(func(http.ResponseWriter, *http.Request) { stop() })
	if err := a.Serve(ctx); err != nil || vault.requests.Load() != 1 || strings.Contains(log.String(), "WARN") {
		t.Errorf("got %v after %d requests and the log %q, want one request and no warning", err, vault.requests.Load(), log.String())
	}
}
