package devcluster

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/testtier"
)

// clusterWithSocket returns a cluster whose only node is the handler, and has written a log.
func clusterWithSocket(t *testing.T, handler http.HandlerFunc) *Cluster {
	dir, err := os.MkdirTemp("", "") // t.TempDir may be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.WriteFile(filepath.Join(dir, "log"), []byte("starting\nready\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("unix", filepath.Join(dir, admin.SocketFile))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return &Cluster{nodes: []*child{{dir: dir}}}
}

func TestAwaitNodeRepeatsUnansweredRequest(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	var requests atomic.Int32
	c := clusterWithSocket(t, func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			<-r.Context().Done()
			return
		}
		_, _ = w.Write([]byte("{}"))
	})
	if err := c.AwaitNode(t.Context(), 1); err != nil || requests.Load() != 2 {
		t.Fatalf("after %d requests: %v", requests.Load(), err)
	}
}

// The node responds only to the first request, and only once that has been repeated.
func TestAwaitNodeAcceptsSlowResponse(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	var requests atomic.Int32
	repeated := make(chan struct{})
	c := clusterWithSocket(t, func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			<-repeated
			_, _ = w.Write([]byte("{}"))
			return
		case 2:
			close(repeated)
		}
		<-r.Context().Done()
	})
	if err := c.AwaitNode(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
}

// An endedByDeadline reports its cancellation as a timeout, so that an event can stand for the deadline.
type endedByDeadline struct{ context.Context }

func (c endedByDeadline) Err() error {
	if c.Context.Err() != nil {
		return context.DeadlineExceeded
	}
	return nil
}

func TestAwaitNodeReportsLastFailure(t *testing.T) {
	t.Parallel()
	ctx, expire := context.WithTimeout(t.Context(), time.Minute)
	defer expire()
	var requests atomic.Int32
	c := clusterWithSocket(t, func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		expire()
		<-r.Context().Done()
	})
	err := c.AwaitNode(endedByDeadline{ctx}, 1)
	for _, want := range []string{"failed to start", "500 Internal Server Error", "ends with: ready"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q in it", err, want)
		}
	}
}
