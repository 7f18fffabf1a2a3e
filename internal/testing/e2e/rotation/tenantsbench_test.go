//go:build system && linux && integration

package rotation

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkSignUps compares clusters of 2 of 4 with 1,000 keysets and with 10: the nodes' CPU time for
// a creation, and the duration of a health check under --serve 'tenant-*', after the agent has used all
// 1,000, or one. Run it with -benchtime 1x.
func BenchmarkSignUps(b *testing.B) {
	fewCPU, fewHealth := measureSignUps(b, 10, 1)
	manyCPU, manyHealth := measureSignUps(b, 1000, 1000)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(manyCPU.Milliseconds()), "creation-cpu-ms")
	b.ReportMetric(float64(manyCPU)/float64(fewCPU), "creation-x-ten")
	b.ReportMetric(float64(manyHealth.Microseconds()), "health-µs")
	b.ReportMetric(float64(manyHealth)/float64(fewHealth), "health-x-one")
	if manyHealth > 3*fewHealth {
		b.Error("a health check after 1,000 tenants takes over three times as long")
	}
}

// measureSignUps returns the mean CPU time of a creation, and the median duration of a health check.
func measureSignUps(b *testing.B, keysets, used int) (cpu, health time.Duration) {
	const creations, checks, healthAge = 20, 7, 2 * time.Second
	c := newTenants(b, 4, keysets, 1)
	e2e.AllowTenants(b, "dev", c.NodeDirs()...)
	c.start(e2e.Bin)
	defer c.stopNodes()
	c.awaitReady()
	app, err := client.Open(b.Context(), client.WithConfigFile(c.ClientConfig()), client.WithEncryptionChecks(client.ChecksFull))
	e2e.OrFatal(b, err)
	a, err := agent.New(agent.Config{Client: app, Keysets: []string{"tenant-*"}, Logger: slog.New(slog.DiscardHandler)})
	e2e.OrFatal(b, err)
	defer a.Close()
	handler := a.Handler(nil, false)
	request := func(method, path, body string) time.Duration {
		w, begun := httptest.NewRecorder(), time.Now()
		handler.ServeHTTP(w, httptest.NewRequest(method, "/v1/"+path, strings.NewReader(body)))
		if w.Code != http.StatusOK {
			b.Fatalf("%s: %d: %s", path, w.Code, w.Body)
		}
		return time.Since(begun)
	}
	for i := range used {
		request(http.MethodPost, fmt.Sprintf("transit/encrypt/tenant-%05d", i), `{"plaintext":"bQ=="}`)
	}
	request(http.MethodGet, "sys/health", "") // finds the keyset that later checks try first
	var durations []time.Duration
	for range checks {
		time.Sleep(healthAge)
		durations = append(durations, request(http.MethodGet, "sys/health", ""))
	}
	slices.Sort(durations)

	for _, dir := range c.NodeDirs() {
		cpu -= e2e.CPUTime(b, dir)
	}
	for i := range creations {
		request(http.MethodPost, fmt.Sprint("transit/keys/tenant-new-", i), "")
	}
	for _, dir := range c.NodeDirs() {
		cpu += e2e.CPUTime(b, dir)
	}
	return cpu / creations, durations[checks/2]
}
