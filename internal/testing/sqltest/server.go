package sqltest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/sql/sqlopen"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/testtier"
)

// A Server is a database server on loopback.
type Server struct {
	Addr string // host:port
	URL  string // of the database that it starts with

	format    string // of a URL, given the address and the database
	dir       string
	account   *syscall.SysProcAttr
	args      []string
	crash     syscall.Signal
	process   *exec.Cmd
	exited    chan struct{}
	databases atomic.Int64
}

func newServer(t testing.TB, format, database string, crash syscall.Signal) *Server {
	t.Helper()
	dir, err := os.MkdirTemp("", "tae-database-") // another account could not enter t.TempDir
	must.Succeed(t, err)
	s := &Server{format: format, dir: dir, crash: crash}
	t.Cleanup(func() {
		s.Stop()
		os.RemoveAll(dir)
	})
	s.account = serverAccount(t, dir)
	ports, release, err := loopback.FreePorts(1)
	must.Succeed(t, err)
	t.Cleanup(release)
	s.Addr = fmt.Sprint("127.0.0.1:", ports[0])
	s.URL = fmt.Sprintf(format, s.Addr, database)
	return s
}

func (s *Server) command(t testing.TB, args []string) *exec.Cmd {
	cmd := exec.Command(testtier.Program(t, args[0]), args[1:]...)
	cmd.Dir, cmd.SysProcAttr = s.dir, s.account
	return cmd
}

func (s *Server) initialize(t testing.TB, args ...string) {
	t.Helper()
	if out, err := s.command(t, args).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", args[0], err, out)
	}
}

// Start starts the server after Stop, at the same address, and waits until it is ready.
func (s *Server) Start(t testing.TB) {
	t.Helper()
	log, err := os.Create(filepath.Join(s.dir, "log"))
	must.Succeed(t, err)
	defer log.Close()
	process, exited := s.command(t, s.args), make(chan struct{})
	process.Stderr = log
	must.Succeed(t, process.Start())
	s.process, s.exited = process, exited
	go func() {
		process.Wait()
		close(exited)
	}()
	for deadline := time.After(2 * time.Minute); ; {
		db, err := sqlopen.Open(t.Context(), s.URL)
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
		t.Fatalf("%s did not start: %v\n%s", s.args[0], err, out)
	}
}

// Log returns what the server has logged since Start.
func (s *Server) Log(t testing.TB) string {
	t.Helper()
	log, err := os.ReadFile(filepath.Join(s.dir, "log"))
	must.Succeed(t, err)
	return string(log)
}

// Stop ends the server without a checkpoint, so that Start goes through crash recovery.
func (s *Server) Stop() {
	if s.process != nil {
		s.process.Process.Signal(s.crash)
		<-s.exited
		s.process = nil
	}
}

// NewDatabase creates an empty database and returns its URL.
func (s *Server) NewDatabase(t testing.TB) string {
	t.Helper()
	name := fmt.Sprint("test", s.databases.Add(1))
	db := Open(t, s.URL)
	defer db.Close()
	Exec(t, db, "CREATE DATABASE "+name)
	return fmt.Sprintf(s.format, s.Addr, name)
}
