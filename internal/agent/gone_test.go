package agent

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/taetest"
)

// A malformed body shows whether a request was decoded.
func TestAbandonedRequestsAreNotDecoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAgent(t, taetest.NewCluster(t, 3, 2), Config{})
		gone, leave := context.WithCancel(t.Context())
		leave()
		for i, c := range []struct {
			ctx  context.Context
			want int
		}{
			{t.Context(), http.StatusBadRequest},
			{gone, http.StatusBadRequest}, // the agent looks only once it has lost a caller
			{gone, http.StatusServiceUnavailable},
			{t.Context(), http.StatusBadRequest},
		} {
			w := httptest.NewRecorder()
			a.mux.ServeHTTP(w, httptest.NewRequestWithContext(c.ctx, "POST", "/v1/transit/encrypt/default", strings.NewReader("{")))
			if w.Code != c.want {
				t.Errorf("request %d: status %d", i, w.Code)
			}
		}
	})
}
