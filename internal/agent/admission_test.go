package agent

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

const smallItem = `{"plaintext":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="}`

func batchOf(item string, n int) string {
	return `{"batch_input":[` + strings.Repeat(item+",", n-1) + item + `]}`
}

// enqueue returns once an encryption is waiting. The channel delivers its status.
func enqueue(t *testing.T, a *Agent, body string) <-chan int {
	t.Helper()
	status, before := make(chan int, 1), a.admission.waiting.Load()
	go func() {
		code, _ := ask(a, "POST", "/v1/transit/encrypt/default", body)
		status <- code
	}()
	for ; a.admission.waiting.Load() <= before; runtime.Gosched() {
		if len(status) > 0 {
			t.Fatalf("the request did not wait: status %d", <-status)
		}
	}
	return status
}

// exhaust takes all of a resource, which also proves that no request has kept any.
func exhaust(t *testing.T, a *Agent, r resource) (release func()) {
	t.Helper()
	all := &ticket{admission: a.admission}
	if err := all.acquire(t.Context(), r, a.admission.capacity[r]); err != nil {
		t.Fatalf("resource %d is still held", r)
	}
	return all.release
}

func TestDefaultsRefuseNoCaller(t *testing.T) {
	a := newAgent(t, taetest.NewCluster(t, 3, 2), Config{})
	release := exhaust(t, a, places)
	statuses := make([]<-chan int, testtier.Pick(t, 256, 2000))
	for i := range statuses {
		statuses[i] = enqueue(t, a, smallItem)
	}
	release()
	for i, status := range statuses {
		if code := <-status; code != http.StatusOK {
			t.Fatalf("caller %d: status %d", i, code)
		}
	}
	exhaust(t, a, places)
	late := ticket{admission: a.admission, arrived: time.Now().Add(-maxWait)}
	if err := late.acquire(t.Context(), places, 1); !errors.Is(err, errBusy) || a.admission.waiting.Load() != 0 {
		t.Errorf("after the longest wait: %v", err)
	}
}

// Each request here needs more than there is, and so runs once it is alone.
func TestLargeRequestsWaitForMemory(t *testing.T) {
	a := newAgent(t, taetest.NewCluster(t, 3, 2), Config{MaxMemory: 256 << 10})
	for r, body := range map[resource]string{bodyMemory: smallItem + strings.Repeat(" ", 100_000), workMemory: batchOf(smallItem, 200)} {
		release := exhaust(t, a, r)
		large := enqueue(t, a, body)
		small, _ := ask(a, "POST", "/v1/transit/encrypt/default", smallItem)
		release()
		if code := <-large; code != http.StatusOK || small != http.StatusOK {
			t.Errorf("resource %d: status %d, and %d for a small request meanwhile", r, code, small)
		}
	}
	for r := range resources {
		exhaust(t, a, r)
	}
}

func TestBodyLimit(t *testing.T) {
	const limit = 2 * smallRequest
	a := newAgent(t, taetest.NewCluster(t, 3, 2), Config{MaxBody: limit})
	for size, want := range map[int]int{100: 200, smallRequest: 200, limit: 200, limit + 1: 413} {
		body := strings.Repeat(" ", size-len(smallItem)) + smallItem
		for framing, r := range map[string]io.Reader{"announced": strings.NewReader(body), "chunked": io.MultiReader(strings.NewReader(body))} {
			w := httptest.NewRecorder()
			if a.mux.ServeHTTP(w, httptest.NewRequest("POST", "/v1/transit/encrypt/default", r)); w.Code != want {
				t.Errorf("%d bytes, %s: status %d", size, framing, w.Code)
			}
		}
	}
}
