//go:build system && linux && integration

package rotation

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/knownkeysets"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkFirstUseOfTenants measures a new client's CPU time to encrypt one message for each of 1,000 and of
// 10,000 tenants, one after the other, and to close. It gives the medians of three pairs. Run it with -benchtime 1x.
func BenchmarkFirstUseOfTenants(b *testing.B) {
	const few, many, pairs, bound = 1000, 10_000, 3, 12
	c := newTenants(b, 3, many, 1)
	c.start(e2e.Bin)
	c.awaitReady()

	var ofFew, ofMany []time.Duration
	for range pairs {
		ofFew = append(ofFew, firstUse(b, c.ClientConfig(), few))
		ofMany = append(ofMany, firstUse(b, c.ClientConfig(), many))
		b.Logf("%d tenants: %v; %d tenants: %v", few, ofFew[len(ofFew)-1], many, ofMany[len(ofMany)-1])
	}
	slices.Sort(ofFew)
	slices.Sort(ofMany)

	ratio := ofMany[pairs/2].Seconds() / ofFew[pairs/2].Seconds()
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ofFew[pairs/2].Seconds(), "cpu-s-1000")
	b.ReportMetric(ofMany[pairs/2].Seconds(), "cpu-s-10000")
	b.ReportMetric(ratio, "x-1000")
	if ratio > bound {
		b.Errorf("%d tenants take over %d times the CPU time of %d", many, bound, few)
	}
}

// firstUse returns the CPU time of a client that begins without records. The nodes are other processes.
func firstUse(b *testing.B, configFile string, tenants int) time.Duration {
	records := knownkeysets.File(configFile)
	if err := os.Remove(records); !errors.Is(err, fs.ErrNotExist) {
		e2e.OrFatal(b, err)
	}
	runtime.GC()

	before := ownCPUTime(b)
	app, err := client.Open(b.Context(), client.WithConfigFile(configFile))
	e2e.OrFatal(b, err)
	for i := range tenants {
		_, err := app.Keyset(fmt.Sprintf("tenant-%05d", i)).Encrypt(b.Context(), []byte("m"), nil)
		e2e.OrFatal(b, err)
	}
	e2e.OrFatal(b, app.Close())
	spent := ownCPUTime(b) - before

	text, err := os.ReadFile(records)
	e2e.OrFatal(b, err)
	if got := bytes.Count(text, []byte("\ntenant-")); got != tenants {
		b.Fatalf("got %d records after Close, want %d", got, tenants)
	}
	return spent
}

func ownCPUTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	e2e.OrFatal(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
