//go:build system && linux

package operations

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
)

// watch keeps what the nodes' processes use.
type watch struct {
	m       *mixed
	samples []usage // of the node that is never restarted
	quiet   usage   // before the load
	peak    int64   // most memory that any node had, KiB
}

type usage struct{ kib, heap, descriptors, goroutines, connections, streams int64 }

func (u usage) String() string {
	return fmt.Sprintf("%d MiB, %d descriptors, %d goroutines, %d connections, %d streams", u.kib>>10, u.descriptors, u.goroutines, u.connections, u.streams)
}

func (m *mixed) startWatch() *watch {
	w := &watch{m: m}
	w.quiet = w.settled()
	return w
}

// run takes samples.
func (w *watch) run(ctx context.Context) {
	for ctx.Err() == nil {
		if u := w.sample(); u.kib > 0 {
			w.samples = append(w.samples, u)
		}
		for i := 1; i <= mixedNodes; i++ {
			if pid, err := w.m.pid(i); err == nil {
				w.peak = max(w.peak, e2e.PeakMemory(pid))
			}
		}
		rest(ctx, max(200*time.Millisecond, *soak/200)) // often: the node may be frozen for most of a short run
	}
}

// memoryLimit is more than a node of this load ever needs: what strangers, floods and slow
// readers can make it keep is bounded.
const memoryLimit = 400 << 10 // KiB

// judge compares the beginning with the end.
func (w *watch) judge() {
	after := w.settled()
	n := len(w.samples)
	if n < 5 {
		w.m.t.Fatalf("%d samples", n)
	}
	kib := func(list []usage) int64 {
		var sizes []int64
		for _, u := range list {
			sizes = append(sizes, u.kib)
		}
		slices.Sort(sizes)
		return sizes[len(sizes)/2]
	}
	early, late := kib(w.samples[n/5:max(n*2/5, n/5+1)]), kib(w.samples[n*4/5:])
	w.m.t.Logf("node %d: before %v; after %v; median memory %d MiB in the second fifth, %d MiB in the last; peak of any node %d MiB",
		steadyNode, w.quiet, after, early>>10, late>>10, w.peak>>10)
	if *soak < 5*time.Minute {
		// In so short a time memory shows the pace of the garbage collector, which first has to
		// collect what the start of the node needed. So the least of the second half counts.
		early, late = 0, w.samples[n-1].heap
		for _, u := range w.samples[:n*2/5] {
			early = max(early, u.heap)
		}
		for _, u := range w.samples[n/2:] {
			late = min(late, u.heap)
		}
		w.m.t.Logf("in use there: %d KiB at most early, %d KiB at least late", early, late)
	}
	if late > early+early/4+16<<10 {
		w.m.t.Errorf("memory grew from %d to %d KiB", early, late)
	}
	if w.peak > memoryLimit {
		w.m.t.Errorf("a node had %d KiB", w.peak)
	}
	for _, c := range []struct {
		what                 string
		before, after, slack int64
	}{{"descriptors", w.quiet.descriptors, after.descriptors, 8}, {"goroutines", w.quiet.goroutines, after.goroutines, 80}, // for each of four peers, 16 idle workers stay
		{"connections", w.quiet.connections, after.connections, 4}, {"streams", w.quiet.streams, after.streams, 4}} {
		if c.after > c.before+c.slack {
			w.m.t.Errorf("%s: %d before, %d after", c.what, c.before, c.after)
		}
	}
}

// settled is what the node uses when nothing has happened for some time: when three samples
// in a row are alike, or a minute has passed.
func (w *watch) settled() usage {
	alike, last := 0, w.sample()
	for range 60 {
		time.Sleep(time.Second)
		u := w.sample()
		if u.goroutines >= last.goroutines-2 && u.connections == last.connections {
			alike++
		} else {
			alike = 0
		}
		if last = u; alike >= 6 {
			break
		}
	}
	return last
}

// sample reads the node's metrics.
func (w *watch) sample() (u usage) {
	resp, err := http.Get("http://" + w.m.ops + "/metrics")
	if err != nil {
		return u // it is frozen or has no descriptors
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		var name string
		var value float64
		if n, _ := fmt.Sscan(lines.Text(), &name, &value); n != 2 {
			continue
		}
		switch name {
		case "process_resident_memory_bytes":
			u.kib = int64(value) >> 10
		case "go_memstats_heap_alloc_bytes":
			u.heap = int64(value) >> 10
		case "process_open_fds":
			u.descriptors = int64(value)
		case "go_goroutines":
			u.goroutines = int64(value)
		case "tae_connections":
			u.connections = int64(value)
		case "tae_streams":
			u.streams = int64(value)
		}
	}
	return u
}
