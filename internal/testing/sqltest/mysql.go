package sqltest

import (
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// StartMySQL runs a new MariaDB server with default settings until the test ends, or the
// MySQL server at the path in TEST_TAE_MYSQLD. The account root needs no password.
func StartMySQL(t testing.TB) *Server {
	t.Helper()
	s := newServer(t, "mysql://root@%s/%s", "mysql", syscall.SIGKILL)
	data := "--datadir=" + filepath.Join(s.dir, "data")
	if mysqld := os.Getenv("TEST_TAE_MYSQLD"); mysqld != "" {
		s.initialize(t, mysqld, "--no-defaults", data, "--initialize-insecure")
		s.args = []string{mysqld, "--no-defaults", "--mysqlx=off"}
	} else {
		s.initialize(t, "mariadb-install-db", "--no-defaults", data, "--tmpdir="+s.dir, "--auth-root-authentication-method=normal", "--skip-test-db", "--skip-name-resolve")
		s.args = []string{"mariadbd", "--no-defaults"}
	}
	host, port, _ := net.SplitHostPort(s.Addr)
	s.args = append(s.args, data, "--tmpdir="+s.dir, "--bind-address="+host, "--port="+port, "--socket="+filepath.Join(s.dir, "socket"))
	s.Start(t)
	return s
}
