//go:build system && integration && unix

package data

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tae/tae/client"
	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
)

// A Python and a Go application upsert the same five rows under random keys, while three epochs
// end without any command. Neither restarts or retries.
func TestIntegrationUpsertsThroughDestructions(t *testing.T) {
	t.Parallel()
	t.Run("SQLite", func(t *testing.T) {
		t.Parallel()
		upsertThroughDestructions(t, sqltest.SQLite(t))
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		upsertThroughDestructions(t, sqltest.StartPostgres(t).URL)
	})
}

func upsertThroughDestructions(t *testing.T, url string) {
	s, db := e2e.NewRetireSite(t, 3, 2), sqltest.Open(t, url)
	s.Configure("rotation: {period: 4s, destroy_after: 2s, reporters: [dev]}")
	table := " --table staff --db " + url
	sqltest.Exec(t, db, "CREATE TABLE staff (id uuid PRIMARY KEY, email text NOT NULL UNIQUE, pay numeric, born date)")
	for _, flags := range []string{"email --type text --index equal", "pay --type decimal --index pope", "born --type date"} {
		s.Client("column encrypt --guard --drop-plaintext --column "+flags+table).Expect(0, "")
	}
	cl, err := client.Open(t.Context(), client.WithConfigFile(s.C.ClientConfig()))
	s.Check(err)
	defer cl.Close()
	staff, err := column.Open(t.Context(), column.Config{DB: db, Client: cl, Table: "staff"}, "email", "pay", "born")
	s.Check(err)
	addr := s.FreeAddress()
	agent := s.Client("agent --token-file token --listen " + addr)
	agent.AwaitOutput("msg=serving")

	running, stop := context.WithCancel(t.Context())
	applications, running := errgroup.WithContext(running)
	var goUpserts int
	var pythonOutput string
	applications.Go(func() (err error) {
		goUpserts, err = upsertFromGo(running, staff)
		return err
	})
	python := pythonUpserts(s, url, addr)
	applications.Go(func() (err error) {
		pythonOutput, err = runUntil(running, python)
		return err
	})
	finish := func() error { stop(); return applications.Wait() }
	defer func() {
		if err := finish(); err != nil {
			t.Error(err)
		}
	}()

	s.Write("stores.yaml", fmt.Sprintf("version: 1\nkeyset: default\nstores:\n- {name: shop, db: %q, writers: [dev]}\n", url))
	first, err := cl.Keyset("default").Info(t.Context())
	s.Check(err)
	rotator := s.Client("rotate --stores stores.yaml --watch --interval 1s")
	defer func() { t.Log(rotator.Printed()) }()
	for epoch := first.Epoch; epoch < first.Epoch+3 && running.Err() == nil; epoch++ {
		for _, node := range []string{"c/n1", "c/n2", "c/n3"} {
			s.AwaitKeysets(node, 1, func(k admin.KeysetInfo) bool { return int(k.Epoch) == epoch && k.Kind == keystate.Destroyed })
		}
	}
	if finish() != nil {
		t.FailNow()
	}

	s.Client("column check"+table).Expect(0, "rows checked: 5, faults: 0")
	lines := strings.Split(strings.TrimSpace(pythonOutput), "\n")
	rows := s.Client("column query --select email,born"+table).Expect(0, "")
	for _, line := range lines[max(0, len(lines)-5):] { // only Python writes the date
		if !strings.Contains(rows, strings.Replace(line, " ", ",", 1)) {
			t.Errorf("got\n%swant the last upsert %s", rows, line)
		}
	}
	if goUpserts < 10 || len(lines) < 10 {
		t.Error("too few upserts to have met in a row")
	}
	t.Logf("%d upserts from Go and %d from Python", goUpserts, len(lines))
}

func upsertFromGo(running context.Context, staff *column.Table) (count int, err error) {
	random := rand.New(rand.NewPCG(1, 2))
	for ; running.Err() == nil; count++ {
		id := fmt.Sprintf("%08x-0000-4000-a000-%012x", random.Uint32(), count)
		row := column.Row{"id": id, "email": fmt.Sprintf("user%d@shop.test", count%5), "pay": count}
		if _, err := staff.Upsert(context.WithoutCancel(running), []string{"email"}, row); err != nil {
			return count, fmt.Errorf("the Go application: %w", err)
		}
		time.Sleep(50 * time.Millisecond) // SQLite has one writer, and no queue for the others
	}
	return count, nil
}

func pythonUpserts(s e2e.RetireSite, url, agent string) *exec.Cmd {
	module, err := filepath.Abs("../../../../examples/columns")
	s.Check(err)
	// Debian installs psycopg2 for its own Python only.
	cmd := exec.CommandContext(s.Context(), testtier.Program(s, "/usr/bin/python3"), "-B", "../testdata/upserts.py", url)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+module, "VAULT_ADDR=http://"+agent, "VAULT_TOKEN="+strings.TrimSpace(s.Read("token")))
	return cmd
}

// runUntil closes a program's standard input when running ends, and returns its output.
func runUntil(running context.Context, cmd *exec.Cmd) (string, error) {
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return "", err
	}
	defer context.AfterFunc(running, func() { stdin.Close() })()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd.Path, err, &stderr)
	}
	return string(out), nil
}
