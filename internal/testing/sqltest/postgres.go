package sqltest

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// Postgres is a PostgreSQL server on loopback with default settings. The superuser
// postgres needs no password; every other role does.
type Postgres struct{ *Server }

const hostAccess = "host all,replication postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n"

// StartPostgres runs a new server until the test ends.
func StartPostgres(t testing.TB) *Postgres {
	t.Helper()
	s := newServer(t, "postgres://postgres@%s/%s?sslmode=disable", "postgres", syscall.SIGQUIT)
	s.initialize(t, "initdb", "-D", "data", "--username=postgres", "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync")
	must.Succeed(t, os.WriteFile(filepath.Join(s.dir, "data", "pg_hba.conf"), []byte(hostAccess), 0o600))
	host, port, _ := net.SplitHostPort(s.Addr)
	s.args = []string{"postgres", "-D", "data", "-h", host, "-p", port, "-k", ""}
	s.Start(t)
	return &Postgres{s}
}

// StartStandby runs a streaming replica of the server until the test ends.
func (p *Postgres) StartStandby(t testing.TB) *Postgres {
	t.Helper()
	s := newServer(t, p.format, "postgres", syscall.SIGQUIT)
	s.initialize(t, "pg_basebackup", "-D", "data", "-d", p.URL, "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
	host, port, _ := net.SplitHostPort(s.Addr)
	s.args = []string{"postgres", "-D", "data", "-h", host, "-p", port, "-k", "", "-F"}
	s.Start(t)
	return &Postgres{s}
}

// Sessions are reset after each transaction, so whatever relies on their state fails at once.
const pgBouncerConfig = `[databases]
%s = host=127.0.0.1 port=%s user=postgres
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = any
pool_mode = transaction
server_reset_query_always = 1
%s
`

// StartPgBouncer runs PgBouncer in transaction mode in front of one of the server's
// databases until the test ends, and returns the URL that leads through it as the superuser.
// Each setting is a further line of its configuration.
func (p *Postgres) StartPgBouncer(t testing.TB, database string, settings ...string) string {
	t.Helper()
	direct, err := url.Parse(database)
	must.Succeed(t, err)
	s := newServer(t, p.format, direct.Path[1:], syscall.SIGKILL)
	_, port, _ := net.SplitHostPort(s.Addr)
	must.Succeed(t, os.WriteFile(filepath.Join(s.dir, "pgbouncer.ini"), fmt.Appendf(nil, pgBouncerConfig, direct.Path[1:], direct.Port(), port, strings.Join(settings, "\n")), 0o644))
	s.args = []string{"pgbouncer", "pgbouncer.ini"}
	s.Start(t)
	return s.URL
}
