//go:build system

package rotation

import (
	"context"
	"flag"
	"os"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/e2e"
)

var replaceKeysets = flag.Int("replace-keysets", 200, "BenchmarkReplaceAgainstPrevious: the number of keysets")

// BenchmarkReplaceAgainstPrevious measures the replacement of BenchmarkChores with the present programs, and
// then in a second cluster with those of an earlier release. To save most of the preparation, the tenants'
// keysets are made in this process, each with one live and one destroyed epoch. x-previous is how many times
// as fast the present programs are. Run it with -benchtime 1x -timeout 0 -v.
//
// With -replace-keysets 5000, each of the two measurements takes ten minutes, so a machine's drift enters the ratios.
func BenchmarkReplaceAgainstPrevious(b *testing.B) {
	old := os.Getenv(e2e.PreviousVar)
	if old == "" {
		b.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	var elapsed, cpu time.Duration
	b.Run("present", func(b *testing.B) { elapsed, cpu = measureReplacement(b, e2e.Bin) })
	b.Run("previous", func(b *testing.B) {
		if previousElapsed, previousCPU := measureReplacement(b, old); elapsed > 0 {
			b.ReportMetric(previousElapsed.Seconds()/elapsed.Seconds(), "elapsed-x-previous")
			b.ReportMetric(previousCPU.Seconds()/cpu.Seconds(), "cpu-x-previous")
		}
	})
}

func measureReplacement(b *testing.B, programs string) (elapsed, cpu time.Duration) {
	c := newChoresWith(b, *replaceKeysets, programs)
	c.signUpOffline()
	c.replace()
	c.stop(2)
	c.stop(3)
	c.decryptAll() // with the new node
	b.ReportMetric(0, "ns/op")
	return c.last.elapsed, c.last.cpu
}

// signUpOffline gives each tenant a keyset and a value, and waits until the backups have all keysets.
func (c *chores) signUpOffline() {
	var members []*offlineMember
	for _, i := range c.live {
		c.stop(i)
		members = append(members, openOffline(c.b, c.nodeDir(i)))
	}
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i := range c.keysets {
		group.Go(func() error { return generateOffline(members, tenantName(i), 2, false) })
	}
	e2e.OrFatal(c.b, group.Wait())
	for _, m := range members {
		e2e.OrFatal(c.b, m.index.Save(m.sealer))
	}
	c.start(c.live...)
	e2e.OrFatal(c.b, c.awaitAll(served))
	e2e.OrFatal(c.b, c.eachTenant(func(ctx context.Context, app *client.Client, name, file string) error {
		object, err := app.Keyset(name).Encrypt(ctx, []byte(name), nil)
		if err != nil {
			return err
		}
		return os.WriteFile(file, object, 0o600)
	}))
	for _, i := range c.live {
		e2e.OrFatal(c.b, c.repeat(func() error { return c.confirmBackup(i) }))
	}
	c.settle()
}
