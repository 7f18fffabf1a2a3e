//go:build system && linux && integration

package agent

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/tae/tae/internal/agent"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/vaulttest"
)

// BenchmarkAgentMemory measures the peak memory of an agent with default settings, at 2 of 4 with
// full checks. Each load gets a new agent. Run it with -benchtime 1x.
func BenchmarkAgentMemory(b *testing.B) {
	cluster := e2e.StartRequiring(b, true)
	value := func(size int) string {
		return `{"plaintext":"` + base64.StdEncoding.EncodeToString(make([]byte, size)) + `"}`
	}
	batch := func(item string, count int) string {
		return `{"batch_input":[` + strings.Repeat(item+",", count-1) + item + `]}`
	}
	fullBatch := func(item string) string { return batch(item, agent.DefaultMaxBody/(len(item)+1)-2) }
	for _, load := range []struct {
		name              string
		callers, requests int
		body              string
	}{
		{"32B", 300, 100, value(32)},
		{"32B", 3000, 10, value(32)},
		{"100kB", 300, 20, value(100_000)},
		{"6MB", 32, 5, value(6_000_000)},
		{"1000x32B", 300, 5, batch(value(32), 1000)},
		{"full-of-32B", 4, 3, fullBatch(value(32))},
		{"full-of-empty", 4, 3, fullBatch(value(0))},
	} {
		b.Run(fmt.Sprintf("%s/callers=%d", load.name, load.callers), func(b *testing.B) {
			s, pid := startLoopbackAgent(b, cluster.ClientConfig())
			client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: load.callers}}
			defer client.CloseIdleConnections()
			var callers sync.WaitGroup
			for range load.callers {
				callers.Go(func() {
					for range load.requests {
						if err := encryptWhenAdmitted(client, s, load.body); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			callers.Wait()
			b.ReportMetric(0, "ns/op")
			reportAgentMemory(b, pid)
		})
	}
}

// encryptWhenAdmitted repeats a request that has waited too long in the agent's queue.
func encryptWhenAdmitted(client *http.Client, s vaulttest.Server, body string) error {
	for {
		request, err := http.NewRequest(http.MethodPost, s.URL+"/v1/transit/encrypt/default", strings.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("X-Vault-Token", s.Token)
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		start, _ := io.ReadAll(io.LimitReader(response.Body, 200))
		_, err = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		switch {
		case response.StatusCode == http.StatusOK:
			return err
		case response.StatusCode != http.StatusTooManyRequests:
			return fmt.Errorf("%s: %s", response.Status, start)
		}
	}
}
