//go:build integration

package data

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
)

// BenchmarkColumnMove reports the speed of "column move" relative to "column encrypt" without the
// drop, at 2 of 4, and the peak memory of a move of ten times the rows relative to that one.
// Run it with -benchtime 1x.
func BenchmarkColumnMove(b *testing.B) {
	cluster, err := e2e.StartCluster(b.TempDir(), 4, 2)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(cluster.Stop)
	next, err := cluster.EnsureKeyset(b.Context(), "files")
	if err == nil {
		err = e2e.AwaitAll(b.Context(), cluster, next.ID)
	}
	if err != nil {
		b.Fatal(err)
	}
	onBothDatabases(b, func(b *testing.B, url string) {
		db := sqltest.Open(b, url)
		run := func(table, words string) (seconds, peak float64) {
			args := append(strings.Fields(words), "--config", cluster.ClientConfig(), "--db", url, "--table", table, "--column", "email")
			cmd, begun := exec.Command(filepath.Join(e2e.Bin, "tae-client"), args...), time.Now()
			if out, err := cmd.CombinedOutput(); err != nil {
				b.Fatalf("%v: %s", err, out)
			}
			return time.Since(begun).Seconds(), float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)
		}
		measure := func(table string, rows int) (ratio, peak float64) {
			sqltest.Exec(b, db, fmt.Sprintf(`CREATE TABLE %s (id integer PRIMARY KEY, email text);
				WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < %d) INSERT INTO %[1]s SELECT i, i || '@shop.test' FROM n`, table, rows))
			const encrypt = "column encrypt --type text --index equal"
			encrypting, _ := run(table, encrypt)
			run(table, encrypt+" --drop-plaintext")
			moving, peak := run(table, "column move --to-keyset files")
			b.Logf("%d rows: encrypt %.2f s, move %.2f s", rows, encrypting, moving)
			return encrypting / moving, peak
		}
		ratios, small := make([]float64, 5), 0.0
		for round := range ratios {
			ratios[round], small = measure(fmt.Sprint("small", round), 20_000)
		}
		ratio, large := measure("large", 200_000)
		reportMedian(b, ratios, "x-encrypt")
		b.ReportMetric(ratio, "x-encrypt-tenfold")
		b.ReportMetric(large/small, "x-memory-tenfold")
	})
}
