package devcluster

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tae/tae/internal/secret"
)

// statusPaths need no token, as in Vault.
var statusPaths = []string{"/v1/sys/health", "/v1/sys/seal-status", "/v1/sys/init", "/v1/sys/leader"}

// whyDenied returns "" for a request that a Transit may serve. Unlike the agent, it accepts any Host,
// since a service in a container can have any name.
func whyDenied(r *http.Request, token secret.Bytes) string {
	if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" {
		return "requests of web pages are not served; send neither Origin nor Sec-Fetch-Site"
	}
	if slices.Contains(statusPaths, r.URL.Path) {
		return ""
	}

	presented := r.Header.Get("X-Vault-Token")
	if presented == "" {
		presented = strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	}
	if !token.Equal(secret.New([]byte(presented))) {
		return "missing or wrong token; " + remedyToken
	}
	return ""
}
