package heapfloor

import (
	"runtime"
	"testing"
)

func TestHold(t *testing.T) {
	const size = 64 << 20
	for _, c := range []struct {
		gogc, limit string
		held        bool
	}{{"", "", true}, {"50", "", false}, {"", "40MiB", false}} {
		t.Setenv("GOGC", c.gogc)
		t.Setenv("GOMEMLIMIT", c.limit)
		release := Hold(size)
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		release()
		if held := stats.NextGC > size; held != c.held {
			t.Errorf("%+v: the next collection is at %d bytes", c, stats.NextGC)
		}
	}
}
