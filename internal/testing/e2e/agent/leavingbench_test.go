//go:build system && linux && integration

package agent

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/vaulttest"
)

// A leavingBench has one cluster, one Vault and one database.
type leavingBench struct {
	cluster      *devcluster.Cluster
	env          []string
	db           *sql.DB
	url          string
	vaults, taes string // one value of each kind
}

func newLeavingBench(b *testing.B) *leavingBench {
	vault := vaulttest.Start(b)
	s := &leavingBench{cluster: e2e.NewRecommendedCluster(b), url: sqltest.StartPostgres(b).URL}
	s.db = sqltest.Open(b, s.url)
	s.env = append(vault.Env(b), "TAE_CONFIG="+s.cluster.ClientConfig())
	s.vaults = vault.Post(b, "transit/encrypt/default", `{"plaintext":"NDExMSAxMTExIDExMTEgMTExMQ=="}`).Ciphertext

	cl, err := client.Open(b.Context(), client.WithConfigFile(s.cluster.ClientConfig()))
	e2e.OrFatal(b, err)
	defer cl.Close()
	object, err := cl.Keyset("default").Encrypt(b.Context(), []byte("4111 1111 1111 1111"), nil)
	e2e.OrFatal(b, err)
	s.taes = string(transit.AppendCiphertext(nil, object, 1))
	return s
}

// fillTable makes the table t anew, with a value and some prose in each row.
func (s *leavingBench) fillTable(b *testing.B, rows int, value string) {
	sqltest.Exec(b, s.db, "DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, card text, note text)")
	sqltest.Exec(b, s.db, "INSERT INTO t SELECT i, $1, 'an ordinary note on order ' || i FROM generate_series(1, $2::int) i", value, rows)
	sqltest.Exec(b, s.db, "VACUUM ANALYZE t")
}

// textFiles returns a directory of JSON Lines, with a thousand files in each subdirectory.
func textFiles(b *testing.B, files, lines int, value string) string {
	root := b.TempDir()
	text := strings.Repeat(fmt.Sprintf(`{"event":"paid","note":"an ordinary note on an order","card":%q}`+"\n", value), lines)
	for i := range files {
		dir := filepath.Join(root, fmt.Sprint(i/1000))
		e2e.OrFatal(b, os.MkdirAll(dir, 0o700))
		e2e.OrFatal(b, os.WriteFile(filepath.Join(dir, fmt.Sprint(i, ".jsonl")), []byte(text), 0o600))
	}
	return root
}

// A commandCost is that of one run of tae-client.
type commandCost struct {
	wall, cpu time.Duration
	peakKiB   int64
}

func (s *leavingBench) run(b *testing.B, programs string, code int, args ...string) (cost commandCost) {
	var stderr strings.Builder
	cmd := exec.Command(filepath.Join(programs, "tae-client"), args...)
	cmd.Env = s.env
	cmd.Stderr = &stderr
	begun := time.Now()
	e2e.OrFatal(b, cmd.Start())
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()

	for {
		select {
		case <-time.After(10 * time.Millisecond):
			cost.peakKiB = max(cost.peakKiB, e2e.PeakMemory(cmd.Process.Pid))
		case err := <-ended:
			if cmd.ProcessState.ExitCode() != code {
				b.Fatalf("%q: got %v, want exit code %d\n%.2000s", args, err, code, &stderr)
			}
			cost.wall = time.Since(begun)
			cost.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			return cost
		}
	}
}

// compareRates reports the medians of the candidate's rate over the baseline's, by the clock and by the
// processor time of tae-client. The two take turns in going first.
func compareRates(b *testing.B, baseline, candidate func() commandCost) {
	var wall, cpu []float64
	for round := 0; b.Loop(); round++ {
		var costs [2]commandCost
		for _, i := range []int{round % 2, 1 - round%2} {
			costs[i] = []func() commandCost{baseline, candidate}[i]()
		}
		wall = append(wall, costs[0].wall.Seconds()/costs[1].wall.Seconds())
		cpu = append(cpu, costs[0].cpu.Seconds()/costs[1].cpu.Seconds())
	}
	slices.Sort(wall)
	slices.Sort(cpu)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(wall[len(wall)/2], "x-rate")
	b.ReportMetric(cpu[len(cpu)/2], "x-rate-by-cpu")
}

// BenchmarkLeavingAgainstPrevious compares what shares code with the search for Vault's values.
// Run it with -benchtime 5x.
func BenchmarkLeavingAgainstPrevious(b *testing.B) {
	old := os.Getenv(e2e.PreviousVar)
	if old == "" {
		b.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	s := newLeavingBench(b)
	compare := func(b *testing.B, prepare func(), args ...string) {
		with := func(programs string) func() commandCost {
			return func() commandCost {
				prepare()
				return s.run(b, programs, exit.OK, args...)
			}
		}
		compareRates(b, with(old), with(e2e.Bin))
	}

	b.Run("migrate/cells", func(b *testing.B) {
		compare(b, func() { s.fillTable(b, 10_000, s.vaults) }, "migrate", "transit", "--vault-key-name", "default", "--db", s.url, "--table", "t", "--column", "card")
	})
	b.Run("rotate/table", func(b *testing.B) {
		e2e.NewEpoch(b, s.cluster, "default")
		compare(b, func() { s.fillTable(b, 20_000, s.taes) }, "rotate", "--db", s.url)
	})
	b.Run("rotate/files", func(b *testing.B) {
		compare(b, func() { e2e.NewEpoch(b, s.cluster, "default") }, "rotate", textFiles(b, 200, 100, s.taes))
	})
}

// BenchmarkLogsAgainstPrevious rotates 32 MiB of text that resembles length prefixes, with a value at
// each end. No length changes. Run it with -benchtime 5x.
func BenchmarkLogsAgainstPrevious(b *testing.B) {
	old := os.Getenv(e2e.PreviousVar)
	if old == "" {
		b.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	s := newLeavingBench(b)
	e2e.NewEpoch(b, s.cluster, "default")
	for _, kind := range []struct{ name, line string }{
		{"access", `192.0.2.22 - - [12/Feb/2026:12:22:02 +0000] "GET /search?q=%22red%20shoes%22 HTTP/2" 200 2212 "-" "Mozilla/5.0 (X11; Linux)"`},
		{"JSON", `{"at":"2026-02-12T12:22:02Z","body":"{\u0022id\u0022:1222,\u0022name\u0022:\u0022an ordinary row\u0022}"}`},
		{"PHP", `<meta>a:2:{s:2:&quot;id&quot;;i:1222;s:4:&quot;name&quot;;s:15:&quot;an ordinary row&quot;;}</meta>`},
		{"cutPHP", `miss: a:1:{i:0;s:48211:&quot;Lorem ipsum dolor sit amet...`},
	} {
		b.Run(kind.name, func(b *testing.B) {
			file := filepath.Join(b.TempDir(), "log")
			text := fmt.Appendf(nil, "%q\n%s%[1]q\n", s.taes, strings.Repeat(kind.line+"\n", 32<<20/len(kind.line)))
			with := func(programs string) func() commandCost {
				return func() commandCost {
					e2e.OrFatal(b, os.WriteFile(file, text, 0o600))
					return s.run(b, programs, exit.OK, "rotate", file)
				}
			}
			compareRates(b, with(old), with(e2e.Bin))
		})
	}
}

// BenchmarkVaultCheck compares migrate check with rotate --check, before and after a migration.
func BenchmarkVaultCheck(b *testing.B) {
	s := newLeavingBench(b)
	for _, kind := range []struct {
		name, value string
		code        int
	}{{"before", s.vaults, exit.Partial}, {"after", s.taes, exit.OK}} {
		compare := func(b *testing.B, location ...string) {
			compareRates(b,
				func() commandCost {
					return s.run(b, e2e.Bin, exit.OK, append([]string{"rotate", "--check"}, location...)...)
				},
				func() commandCost {
					return s.run(b, e2e.Bin, kind.code, append([]string{"migrate", "check"}, location...)...)
				})
		}
		b.Run("files/"+kind.name, func(b *testing.B) { compare(b, textFiles(b, 500, 1000, kind.value)) })
		b.Run("table/"+kind.name, func(b *testing.B) {
			s.fillTable(b, 200_000, kind.value)
			compare(b, "--db", s.url)
		})
	}
}

// BenchmarkVaultCheckMemory has a finding in every row and file.
func BenchmarkVaultCheckMemory(b *testing.B) {
	const growth, bound = 5, 1.3
	s := newLeavingBench(b)
	compare := func(b *testing.B, items int, location func(items int) []string) {
		peak := func(items int) float64 {
			return float64(s.run(b, e2e.Bin, exit.Partial, append([]string{"migrate", "check"}, location(items)...)...).peakKiB) / 1024
		}
		few, many := peak(items), peak(growth*items)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(few, "MiB")
		b.ReportMetric(many, fmt.Sprintf("MiB-at-%dx", growth))
		if many > bound*few {
			b.Errorf("got %.0f MiB after %.0f, want at most %v times as much", many, few, bound)
		}
	}
	b.Run("rows", func(b *testing.B) {
		compare(b, 200_000, func(rows int) []string {
			s.fillTable(b, rows, s.vaults)
			return []string{"--db", s.url}
		})
	})
	b.Run("files", func(b *testing.B) {
		compare(b, 30_000, func(files int) []string { return []string{textFiles(b, files, 1, s.vaults)} })
	})
}
