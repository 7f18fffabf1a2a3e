//go:build system && integration

package agent

import (
	"context"
	"flag"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/testing/e2e"
)

var (
	crowdAddresses = flag.Int("crowd-addresses", 40, "loopback addresses of BenchmarkCrowd's clients, up to 250")
	crowdPause     = flag.Duration("crowd-pause", 0, "between the calls of each client of BenchmarkCrowd")
)

// BenchmarkCrowd kills and starts all nodes under -overload-clients SDK clients that encrypt in a loop, at 2 of 4
// with full checks. The clients have the first core and the nodes the second. It reports how many clients have
// encrypted again within 55 s, and when the last one did. Run it alone, since this process stays on its core.
func BenchmarkCrowd(b *testing.B) {
	pinned := filepath.Join(b.TempDir(), "tae-node")
	e2e.OrFatal(b, os.WriteFile(pinned, []byte("#!/bin/sh\nexec taskset -c 1 \"$CROWD_NODE\" \"$@\"\n"), 0o700))
	c := e2e.StartDev(b, devcluster.Options{Nodes: 4, Threshold: 2, RequireFullChecks: true, Program: pinned,
		Env: []string{"CROWD_NODE=" + filepath.Join(e2e.Bin, "tae-node"), "TAE_NODE_LIMITS_CONNECTIONS=4096", "TAE_NODE_LIMITS_IN_FLIGHT=4096"}}, "default")
	e2e.OrFatal(b, exec.Command("taskset", "-a", "-c", "-p", "0", strconv.Itoa(os.Getpid())).Run())
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	transport := transportOf(b, c)
	var keysets []*client.Keyset
	for i := range *overloadClients {
		transport.Source = net.IPv4(127, 0, 1, byte(1+i%*crowdAddresses))
		host, err := p2p.New(transport)
		e2e.OrFatal(b, err)
		defer host.Close()
		sdk, err := client.Open(b.Context(), client.WithConfigFile(c.ClientConfig()), client.WithTransport(host))
		e2e.OrFatal(b, err)
		defer sdk.Close()
		keysets = append(keysets, sdk.Keyset("default"))
		_, err = keysets[i].Encrypt(b.Context(), nil, nil)
		e2e.OrFatal(b, err)
	}

	for b.Loop() {
		restartUnder(b, c, keysets)
	}
}

func restartUnder(b *testing.B, c *devcluster.Cluster, keysets []*client.Keyset) {
	var loops sync.WaitGroup
	defer loops.Wait()
	running, stop := context.WithCancel(b.Context())
	defer stop()

	for i := range c.NodeDirs() {
		c.KillNode(i + 1)
	}
	for i := range c.NodeDirs() {
		e2e.OrFatal(b, c.StartNode(i+1))
	}
	begun := time.Now()
	var back atomic.Int64
	for _, k := range keysets {
		loops.Go(func() {
			returned := sync.OnceFunc(func() { back.Add(1) })
			for running.Err() == nil {
				if _, err := k.Encrypt(running, nil, nil); err == nil {
					returned()
				}
				ctxio.Sleep(running, *crowdPause)
			}
		})
	}

	used := e2e.ProcessCPUTime(b, os.Getpid())
	for int(back.Load()) < len(keysets) && time.Since(begun) < 55*time.Second {
		time.Sleep(10 * time.Millisecond)
	}
	took := time.Since(begun).Seconds()
	var ofNodes time.Duration
	for _, dir := range c.NodeDirs() {
		ofNodes += e2e.CPUTime(b, dir)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(took, "s")
	b.ReportMetric(100*float64(back.Load())/float64(len(keysets)), "%-back")
	b.ReportMetric((e2e.ProcessCPUTime(b, os.Getpid())-used).Seconds()/took, "clients'-cores")
	b.ReportMetric(ofNodes.Seconds()/took, "nodes'-cores")
}
