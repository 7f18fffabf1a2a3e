package bench

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/bench/dise"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/compute/jobs"
	"github.com/tae/tae/internal/node/daemon"
)

// protocolID keeps the baselines apart from the product: no node of a cluster speaks it.
const protocolID = "/tae-bench/1"

const (
	opEcho    byte = 0   // answers with the request
	opReload  byte = 252 // reloads the policy
	opPeak    byte = 253 // answers with the peak resident memory in KiB, 8 bytes
	opProfile byte = 254 // starts a CPU profile, or ends it and answers with it
	opUsage   byte = 255 // answers with processor time and allocations, 8 bytes each
)

// RunNode is one node process of a benchmark: the daemon as it is, and beside it a
// listener for the baselines. It ends with ctx.
func RunNode(ctx context.Context, dir string, log *zap.Logger) error {
	s, err := loadShared(filepath.Dir(dir))
	if err != nil {
		return fmt.Errorf("this is not a benchmark node: %w", err)
	}
	index, err := strconv.Atoi(strings.TrimPrefix(filepath.Base(dir), "n"))
	if err != nil || index < 1 || index > s.N {
		return fmt.Errorf("%s is not a benchmark node", dir)
	}
	reload := make(chan os.Signal, 1)
	stop, err := serveBaselines(s, index, dir, reload)
	if err != nil {
		return err
	}
	defer stop()
	return daemon.Run(ctx, daemon.Options{Dir: dir, Software: "benchmark", Logger: log, Reload: reload, Operations: jobs.Operations()})
}

func serveBaselines(s *shared, index int, dir string, reload chan<- os.Signal) (stop func(), err error) {
	d, err := dise.NewNode(&s.Seed, s.params(), index)
	if err != nil {
		return nil, err
	}
	prof := new(profiler)
	handler := func(_ context.Context, from p2p.Caller, req []byte) []byte {
		switch {
		case len(req) == 0 || req[0] == opEcho:
			return req
		case req[0] == opUsage:
			return usageAnswer()
		case req[0] == opReload:
			reload <- syscall.SIGHUP
			return req
		case req[0] == opPeak:
			return binary.BigEndian.AppendUint64(nil, peakKiB())
		case req[0] == opProfile:
			return prof.toggle()
		}
		return d.Handle(from.Key, req)
	}
	h, err := p2p.New(p2p.Config{Key: s.identity(index), Self: index, Listen: []string{"/ip4/127.0.0.1/tcp/0"},
		Nodes:   []p2p.Peer{{Index: index, Key: s.public(index)}},
		Clients: []ed25519.PublicKey{s.public(0)}, Protocol: protocolID, Handler: handler})
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		h.Close()
		return nil, err
	}
	go echoTCP(l)
	stop = func() { _ = errors.Join(h.Close(), l.Close()) }
	b, err := json.Marshal(addrs{h.Addrs()[0], l.Addr().String()})
	if err != nil {
		stop()
		return nil, err
	}
	// Written beside and moved, so that nobody reads half of it.
	tmp := filepath.Join(dir, addrFile+".tmp")
	if err := errors.Join(os.WriteFile(tmp, b, 0o600), os.Rename(tmp, filepath.Join(dir, addrFile))); err != nil {
		stop()
		return nil, err
	}
	return stop, nil
}

// echoTCP returns what it gets on every connection, echoSize bytes at a time.
func echoTCP(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer c.Close()
			b := make([]byte, echoSize)
			for {
				if _, err := io.ReadFull(c, b); err != nil {
					return
				}
				if _, err := c.Write(b); err != nil {
					return
				}
			}
		}()
	}
}

// usage is what a process has used since it started.
type usage struct {
	cpu    time.Duration
	allocs uint64
}

// peakKiB returns the peak resident memory on Linux, and elsewhere 0. Getrusage would
// include the peak of the parent process.
func peakKiB() (peak uint64) {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &peak)
	return peak
}

func ownUsage() usage {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return usage{cpuTime(), m.Mallocs}
}

func (u usage) minus(o usage) usage { return usage{u.cpu - o.cpu, u.allocs - o.allocs} }
func (u usage) plus(o usage) usage  { return usage{u.cpu + o.cpu, u.allocs + o.allocs} }

func usageAnswer() []byte {
	u := ownUsage()
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(u.cpu)), u.allocs)
}

func parseUsage(b []byte) (usage, error) {
	if len(b) != 16 {
		return usage{}, errors.New("malformed resource usage response")
	}
	return usage{time.Duration(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint64(b[8:])}, nil
}
