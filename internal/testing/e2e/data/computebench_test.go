//go:build system

package data

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/compute"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkPayrollBesideSlowNode times the three commands of examples/payroll at 2 of 4, in turn
// with and without a limit of 2 Mbit/s on the link to n1.
func BenchmarkPayrollBesideSlowNode(b *testing.B) {
	h := &volumeHost{TB: b, dir: b.TempDir(), cluster: e2e.NewCluster(b, 4, 2)}
	h.check(os.CopyFS(h.dir, os.DirFS("../../../../examples/payroll")))
	h.approvePayroll()
	limited := h.relayFirstNode()
	b.Setenv("TAE_CLIENT_FOLLOW", "false") // or the client would learn the node's own address

	payroll := func(slow bool, total *time.Duration) string {
		limited.Store(slow)
		began := time.Now()
		for _, table := range []string{"time", "hr"} {
			h.run("tae-client", "compute", "encrypt", "--batch", "may", "--table", table, "-o", table+".tab", "pay.yaml", table+".csv")
		}
		result := h.run("tae-client", "compute", "run", "pay.yaml", "pay.formula", "time.tab", "hr.tab")
		*total += time.Since(began)
		return result
	}
	var healthy, slow time.Duration
	for b.Loop() {
		want := payroll(false, &healthy)
		if got := payroll(true, &slow); got != want {
			b.Fatalf("got %s, want %s", got, want)
		}
	}
	b.ReportMetric(healthy.Seconds()/float64(b.N), "healthy-s")
	b.ReportMetric((slow-healthy).Seconds()/float64(b.N), "added-s")
}

func (h *volumeHost) read(path string) string {
	text, err := os.ReadFile(path)
	h.check(err)
	return string(text)
}

// approvePayroll makes the host's client both sources and the reader.
func (h *volumeHost) approvePayroll() {
	cl, err := client.Open(h.Context(), client.WithConfigFile(h.cluster.ClientConfig()))
	h.check(err)
	defer cl.Close()

	path, key := filepath.Join(h.dir, "pay.yaml"), config.PublicKey(cl.PublicKey()).String()
	text := []byte(strings.NewReplacer("TIME_KEY", key, "HR_KEY", key).Replace(h.read(path)))
	h.check(os.WriteFile(path, text, 0o600))
	dataset, err := compute.ParseDataset(text)
	h.check(err)
	formula, err := dataset.ParseFormula([]byte(h.read(filepath.Join(h.dir, "pay.formula"))))
	h.check(err)

	rights := &config.ComputeRights{Write: []config.Hash{dataset.Hash()}, Run: []config.Hash{formula.Hash()}}
	for i, dir := range h.cluster.NodeDirs() {
		h.cluster.StopNode(i + 1)
		settings, _, policy, err := daemon.Check(dir)
		h.check(err)
		policy.Clients[cl.NameOf(cl.PublicKey())]["default"] = config.PolicyRights{Compute: rights}
		h.check(policy.Save(settings.Policy))
		h.check(h.cluster.StartNode(i + 1))
		h.check(h.cluster.AwaitNode(h.Context(), i+1))
	}
}

// relayFirstNode routes later commands to n1 through a relay, and returns the switch of its limit.
func (h *volumeHost) relayFirstNode() *atomic.Bool {
	relay, err := net.Listen("tcp", "127.0.0.1:0")
	h.check(err)
	h.Cleanup(func() { relay.Close() })

	text := h.read(filepath.Join(filepath.Dir(h.cluster.ClientConfig()), "cluster.yaml"))
	port := regexp.MustCompile(`/tcp/(\d+)`).FindStringSubmatch(text)
	text = strings.Replace(text, port[0], fmt.Sprint("/tcp/", relay.Addr().(*net.TCPAddr).Port), 1)
	path := filepath.Join(h.dir, "cluster.yaml")
	h.check(os.WriteFile(path, []byte(text), 0o600))
	h.Setenv("TAE_CLIENT_CLUSTER", path)

	limited := new(atomic.Bool)
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(limitedWriter{to, limited}, from) // either side may hang up
		to.Close()
	}
	go func() {
		for {
			caller, err := relay.Accept()
			if err != nil {
				return
			}
			node, err := net.Dial("tcp", "127.0.0.1:"+port[1])
			if err != nil {
				h.Error(err)
				return
			}
			go forward(node, caller)
			go forward(caller, node)
		}
	}()
	return limited
}

type limitedWriter struct {
	to      io.Writer
	limited *atomic.Bool
}

func (w limitedWriter) Write(p []byte) (int, error) {
	const perByte = 4 * time.Microsecond // 2 Mbit/s
	if w.limited.Load() {
		time.Sleep(time.Duration(len(p)) * perByte)
	}
	return w.to.Write(p)
}
