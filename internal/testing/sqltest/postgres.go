package sqltest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/sqlopen"
	"github.com/tae/tae/internal/testing/testtier"
)

// Postgres is a PostgreSQL server on loopback with default settings. The superuser
// postgres needs no password; every other role does.
type Postgres struct {
	Addr string // host:port
	URL  string // of the database postgres

	dir       string
	account   *syscall.SysProcAttr
	server    *exec.Cmd
	exited    chan struct{}
	databases atomic.Int64
}

const hostAccess = "host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n"

// StartPostgres runs a new server until the test ends.
func StartPostgres(t testing.TB) *Postgres {
	t.Helper()
	dir, err := os.MkdirTemp("", "tae-postgres-") // another account could not enter t.TempDir
	check(t, err)
	p := &Postgres{dir: dir}
	t.Cleanup(func() {
		p.Stop()
		os.RemoveAll(dir)
	})
	p.account = serverAccount(t, dir)
	if out, err := p.command(t, "initdb", "--username=postgres", "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	check(t, os.WriteFile(filepath.Join(dir, "data", "pg_hba.conf"), []byte(hostAccess), 0o600))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	p.Addr = listener.Addr().String()
	p.URL = p.url("postgres")
	check(t, listener.Close())
	p.Start(t)
	return p
}

func (p *Postgres) url(database string) string {
	return "postgres://postgres@" + p.Addr + "/" + database + "?sslmode=disable"
}

func (p *Postgres) command(t testing.TB, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(testtier.Program(t, program), append([]string{"-D", "data"}, args...)...)
	cmd.Dir, cmd.SysProcAttr = p.dir, p.account
	return cmd
}

// Start starts the server after Stop, at the same address, and waits until it is ready.
func (p *Postgres) Start(t testing.TB) {
	t.Helper()
	log, err := os.Create(filepath.Join(p.dir, "log"))
	check(t, err)
	defer log.Close()
	host, port, _ := net.SplitHostPort(p.Addr)
	server, exited := p.command(t, "postgres", "-h", host, "-p", port, "-k", ""), make(chan struct{})
	server.Stderr = log
	check(t, server.Start())
	p.server, p.exited = server, exited
	go func() {
		server.Wait()
		close(exited)
	}()
	for deadline := time.After(2 * time.Minute); ; {
		db, err := sqlopen.Open(t.Context(), p.URL)
		if err == nil {
			db.Close()
			return
		}
		select {
		case <-time.After(20 * time.Millisecond):
			continue
		case <-exited:
		case <-deadline:
		}
		out, _ := os.ReadFile(log.Name())
		t.Fatalf("PostgreSQL did not start: %v\n%s", err, out)
	}
}

// Stop ends the server without a checkpoint, so that Start goes through crash recovery.
func (p *Postgres) Stop() {
	if p.server != nil {
		p.server.Process.Signal(syscall.SIGQUIT)
		<-p.exited
		p.server = nil
	}
}

// NewDatabase creates an empty database and returns its URL.
func (p *Postgres) NewDatabase(t testing.TB) string {
	t.Helper()
	name := fmt.Sprint("test", p.databases.Add(1))
	db := Open(t, p.URL)
	defer db.Close()
	Exec(t, db, "CREATE DATABASE "+name)
	return p.url(name)
}
