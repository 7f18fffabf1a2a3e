package node

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

func TestReadinessEndsWhileItsCheckHangs(t *testing.T) {
	testtier.Slow(t)
	testtier.Costly(t) // waits for the limit, since a held lock stops a fake clock
	t.Parallel()
	n := new(Node)
	n.outage.mu.Lock() // for good, as by an earlier check that waits for a disk
	w := httptest.NewRecorder()
	n.OpsHandler(nil).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/readyz", nil))
	var got Readiness
	body := json.NewDecoder(w.Body)
	body.DisallowUnknownFields()
	if err := body.Decode(&got); err != nil || w.Code != http.StatusServiceUnavailable || got.Schema != 1 || got.Ready || len(got.Reasons) != 1 {
		t.Errorf("got %d, %+v and %v", w.Code, got, err)
	}
}
