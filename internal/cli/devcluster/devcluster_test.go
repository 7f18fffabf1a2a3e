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

	"github.com/tae/tae/internal/node/admin"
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

func TestAwaitNodeSaysWhyItGaveUp(t *testing.T) {
	t.Parallel()
	c := clusterWithSocket(t, func(http.ResponseWriter, *http.Request) {})
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	err := c.AwaitNode(ctx, 1)
	for _, want := range []string{"failed to start", context.DeadlineExceeded.Error(), "ends with: ready"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q in it", err, want)
		}
	}
}
