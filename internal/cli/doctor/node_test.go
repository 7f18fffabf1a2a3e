package doctor

import (
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/workspace"
)

func TestUnknownReadiness(t *testing.T) {
	dir, cluster := workspace.ShortDir(t), new(config.Cluster)
	listener, err := net.Listen("unix", filepath.Join(dir, admin.SocketFile))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	statusOnly := http.NewServeMux()
	statusOnly.HandleFunc("/status", func(w http.ResponseWriter, _ *http.Request) {
		admin.Reply(w, admin.NodeStatus{ClusterHash: fmt.Sprintf("%x", cluster.Hash())}, nil)
	})
	go func() { _ = http.Serve(listener, statusOnly) }()
	var r Report
	p := askProcess(t.Context(), dir)
	r.running(dir, cluster, p)
	if p.status == nil || r.Findings[len(r.Findings)-1].Level != Warn {
		t.Errorf("want a status and a warning: %v", r.Findings)
	}
}

func TestMisspeltRotationKeyset(t *testing.T) {
	var r Report
	r.rotatedKeysets(config.Rotation{Keysets: []string{"orders", "tenant-*", "*", "invioces"}}, []admin.KeysetInfo{{Name: "orders"}, {Name: "invoices"}})
	if len(r.Findings) != 1 || r.Findings[0].Level != Warn || !strings.Contains(r.Findings[0].Text, "invioces") {
		t.Errorf("want one warning, of the misspelt name: %v", r.Findings)
	}
}

func TestNodeNotRestartedAfterUpgrade(t *testing.T) {
	var r Report
	r.installedVersion("v0.7.0", "v0.7.0")
	r.installedVersion("v0.7.0", "v0.6.0")
	if len(r.Findings) != 1 || r.Findings[0].Level != Warn || !strings.Contains(r.Findings[0].Text, "the node runs v0.6.0") {
		t.Errorf("want one warning, of the running version: %v", r.Findings)
	}
}
