//go:build system

package overload

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent"
	"github.com/tae/tae/internal/testing/must"
)

func httpCall(h http.Handler, method, path, body string) call {
	return func(ctx context.Context) error {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, "http://localhost/v1/"+path, strings.NewReader(body)))
		switch w.Code {
		case http.StatusOK:
			return nil
		case http.StatusTooManyRequests, http.StatusServiceUnavailable:
			return client.ErrBusy
		}
		return fmt.Errorf("status %d: %s", w.Code, w.Body)
	}
}

// With few places, the queue forms in the agent, and with many at the nodes.
func TestAgentKeepsServing(t *testing.T) {
	for _, places := range []int{4, 24, agent.DefaultInFlight} {
		t.Run(fmt.Sprint(places, " places"), func(t *testing.T) {
			simulate(t, tae1, func(c *cluster) {
				c.setFault(dead, 1)
				a, err := agent.New(agent.Config{Client: c.processes(1)[0], InFlight: places, Logger: slog.New(slog.DiscardHandler)})
				must.Succeed(c.t, err)
				metrics, h := a.EnableMetrics().Handler(), a.Handler(nil, false)

				wait := c.beside(load{calls: []call{httpCall(h, "POST", "transit/encrypt/default", `{"plaintext":"eA=="}`)}, hangsUp: true},
					phase{rate: 3 * c.capacity(), seconds: onset}, phase{rate: 3 * c.capacity(), seconds: 15})
				for range 6 {
					time.Sleep(3 * time.Second)
					if err := httpCall(h, "GET", "sys/health", "")(c.t.Context()); err != nil {
						c.t.Errorf("health: %v", err)
					}
				}
				c.keepsServing("at 3 times", wait()[1], c.capacity())

				w := httptest.NewRecorder()
				metrics.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
				if places == agent.DefaultInFlight && !regexp.MustCompile(`\ntae_client_held_back_total [1-9]`).Match(w.Body.Bytes()) {
					c.t.Error("the metrics show no call that was held back")
				}
			})
		})
	}
}
