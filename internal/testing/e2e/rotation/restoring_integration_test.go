//go:build system && integration && unix

package rotation

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/internal/testing/sqltest"
)

// A restoreSite has a store in epoch 2, a backup of it in the closed epoch 1, and the rotator's service.
type restoreSite struct {
	e2e.RetireSite
	keyset  *client.Keyset
	service *e2e.SiteProcess
}

func newRestoreSite(t *testing.T) *restoreSite {
	s := &restoreSite{RetireSite: e2e.NewRetireSite(t, 3, 2)}
	cl, err := client.Open(t.Context(), client.WithConfigFile(s.C.ClientConfig()))
	s.Check(err)
	t.Cleanup(func() { cl.Close() })
	s.keyset = cl.Keyset("default")
	return s
}

func (s *restoreSite) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.Context(), args[0], args[1:]...)
	cmd.Dir = s.Dir
	cmd.Env = append(os.Environ(), "RESTIC_REPOSITORY=repository", "RESTIC_PASSWORD=test", "RESTIC_CACHE_DIR=cache")
	return cmd
}

func (s *restoreSite) run(args ...string) {
	s.Helper()
	if out, err := s.command(args...).CombinedOutput(); err != nil {
		s.Fatalf("%q: %v\n%s", args, err, out)
	}
}

func (s *restoreSite) passes() int { return strings.Count(s.service.Printed(), "pass finished") }

// leaveEpoch lets the service rotate the store, and schedules the destruction of epoch 1.
func (s *restoreSite) leaveEpoch(store, flags string) {
	s.Write("stores.yaml", "version: 1\nkeyset: default\nstores:\n- "+store+"\n")
	e2e.NewEpoch(s.T, s.C, "default")
	s.service = s.Client("rotate --stores stores.yaml --watch " + flags)
	s.Cleanup(func() {
		if s.Failed() {
			s.Log(s.service.Printed())
		}
	})
	s.service.AwaitOutput("ok=true")
	for _, dir := range s.C.NodeDirs() {
		s.Exec("tae-node keyset destroy default --epoch 1 --after 30d --dir " + dir)
	}
}

// keepReading calls read until the returned function is called. Its errors are expected.
func (s *restoreSite) keepReading(read func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	var reader sync.WaitGroup
	reader.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			read(ctx)
		}
	})
	stop = func() {
		cancel()
		reader.Wait()
	}
	s.Cleanup(stop)
	return stop
}

// awaitHealing waits until no old object is left, with no command to the service.
func (s *restoreSite) awaitHealing(location string) {
	s.Await("a clean store", func() bool {
		time.Sleep(time.Second)
		return s.Client("rotate --check "+location).Wait() == nil
	})
}

func (s *restoreSite) decryptFile(ctx context.Context, name string) ([]byte, error) {
	f, err := os.Open(s.Path(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	plaintext, err := s.keyset.DecryptReader(ctx, f, nil)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(plaintext)
}

func TestIntegrationResticRestoresBesideTheService(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t)
	random := rand.New(rand.NewPCG(1, 2))
	plaintexts, backedUp := map[string][]byte{}, map[string]string{}
	for i := range 10 {
		name := fmt.Sprintf("data/scan-%c.tae", 'k'+i)
		plaintexts[name] = rotatetest.SeededBytes(random, 3<<20+random.IntN(1<<20))
		backedUp[name] = string(rotatetest.EncryptPipe(t, s.keyset, "layered", plaintexts[name], nil))
		s.Write(name, backedUp[name])
	}
	s.run("restic", "init")
	s.run("restic", "backup", "--pack-size", "4", "data")
	s.leaveEpoch("{name: files, path: data, writers: [dev]}", "")

	// restic writes over the files, and is paused while some have the old start and the new end.
	restore := s.command("restic", "restore", "latest", "--target", ".", "--limit-download", "4096")
	restore.Stderr = t.Output()
	s.Check(restore.Start())
	isMixture := func(name string) bool {
		now, old := s.Read(name), backedUp[name]
		return strings.HasPrefix(now, old[:1<<10]) && now != old
	}
	s.Await("a file that is half restored", func() bool {
		s.Check(restore.Process.Signal(syscall.SIGSTOP))
		for name := range backedUp {
			if isMixture(name) {
				return true
			}
		}
		s.Check(restore.Process.Signal(syscall.SIGCONT))
		return false
	})

	before := s.passes()
	stopReading := s.keepReading(func(ctx context.Context) {
		for name := range plaintexts {
			_, _ = s.decryptFile(ctx, name)
		}
	})
	s.Await("a pass during the restore", func() bool { return s.passes() > before })
	s.Check(restore.Process.Signal(syscall.SIGCONT))
	s.Check(restore.Wait())
	s.awaitHealing("data")
	stopReading()

	for name, want := range plaintexts {
		if got, err := s.decryptFile(t.Context(), name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %d bytes of %d, and %v", name, len(got), len(want), err)
		}
	}
}

func TestIntegrationPgRestoreBesideTheService(t *testing.T) {
	t.Parallel()
	// The server cannot send the table at once, so the statement that reads it lasts as long as the rotation.
	const rows, size = 6000, 4000
	s, url := newRestoreSite(t), sqltest.StartPostgres(t).URL
	db := sqltest.Open(t, url)
	plaintext := make([]byte, size)
	object, err := s.keyset.Encrypt(t.Context(), plaintext, nil)
	s.Check(err)
	sqltest.Exec(t, db, "CREATE TABLE orders (id int PRIMARY KEY, card bytea)")
	sqltest.Exec(t, db, "INSERT INTO orders SELECT generate_series(1, $1), $2", rows, object)
	s.run("pg_dump", "--format=custom", "--compress=0", "--file=dump", url)
	sqltest.Exec(t, db, "DELETE FROM orders WHERE id > 1")
	s.leaveEpoch(fmt.Sprintf("{name: shop, db: %q, writers: [dev]}", url), "--rate 1000")

	// The pass begins between the rows and the primary key.
	s.run("pg_restore", "--clean", "--section=pre-data", "--section=data", "--dbname", url, "dump")
	stopReading := s.keepReading(func(ctx context.Context) {
		var card []byte
		if db.QueryRowContext(ctx, "SELECT card FROM orders WHERE id = $1", rows).Scan(&card) == nil {
			_, _ = s.keyset.Decrypt(ctx, card, nil)
		}
	})
	s.Await("a pass during the restore", func() bool {
		return sqltest.Value[bool](t, db, "SELECT EXISTS (SELECT FROM orders WHERE id = 1 AND card <> $1)", object)
	})
	s.run("pg_restore", "--section=post-data", "--dbname", url, "dump")
	s.awaitHealing("--db " + url)
	stopReading()

	if log := s.service.Printed(); strings.Contains(log, "locked") {
		t.Error("the pass has waited for the restore, which was waiting for the pass")
	}
	if got := s.countDecrypted(db, plaintext); got != rows {
		t.Errorf("%d of %d rows decrypt", got, rows)
	}
}

func (s *restoreSite) countDecrypted(db *sql.DB, want []byte) (count int) {
	cards, err := db.Query("SELECT card FROM orders")
	s.Check(err)
	defer cards.Close()
	var items []client.Item
	for cards.Next() {
		var card []byte
		s.Check(cards.Scan(&card))
		items = append(items, client.Item{Data: card})
	}
	s.Check(cards.Err())

	results, err := s.keyset.DecryptBatch(s.Context(), items)
	s.Check(err)
	for _, r := range results {
		if r.Err == nil && bytes.Equal(r.Data, want) {
			count++
		}
	}
	return count
}
