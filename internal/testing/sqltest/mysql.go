package sqltest

import (
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// oracleVariable has the path of Oracle's mysqld, whose name MariaDB uses too.
const oracleVariable = "TEST_TAE_ORACLE_MYSQLD"

// EachMySQL runs a test on a new MariaDB server, and on a new MySQL server.
func EachMySQL(t *testing.T, test func(*testing.T, *Server)) {
	t.Run("MariaDB", func(t *testing.T) { test(t, startMariaDB(t)) })
	t.Run("Oracle", func(t *testing.T) { test(t, StartOracleMySQL(t)) })
}

// StartOracleMySQL runs a new MySQL server until the test ends. To save time, its commits
// survive a crash of the process, but not of the machine.
func StartOracleMySQL(t testing.TB) *Server {
	t.Helper()
	mysqld := os.Getenv(oracleVariable)
	if mysqld == "" {
		t.Fatalf("%s is not set; run .ci/install, then make test-integration", oracleVariable)
	}
	return startOracle(t, mysqld, "--skip-log-bin", "--innodb-redo-log-capacity=32M", "--innodb-flush-method=nosync")
}

// StartMySQL runs a new MariaDB server with default settings until the test ends, or the
// MySQL server at the path in TEST_TAE_MYSQLD. The account root needs no password.
func StartMySQL(t testing.TB) *Server {
	t.Helper()
	if mysqld := os.Getenv("TEST_TAE_MYSQLD"); mysqld != "" {
		return startOracle(t, mysqld)
	}
	return startMariaDB(t)
}

func newMySQL(t testing.TB) (s *Server, data string) {
	t.Helper()
	testtier.Costly(t)
	s = newServer(t, "mysql://root@%s/%s", "mysql", syscall.SIGKILL)
	return s, "--datadir=" + filepath.Join(s.dir, "data")
}

func (s *Server) startMySQL(t testing.TB, args ...string) *Server {
	t.Helper()
	host, port, _ := net.SplitHostPort(s.Addr)
	s.args = append(args, "--tmpdir="+s.dir, "--bind-address="+host, "--port="+port, "--socket="+filepath.Join(s.dir, "socket"))
	s.Start(t)
	return s
}

func startMariaDB(t testing.TB) *Server {
	t.Helper()
	s, data := newMySQL(t)
	s.initialize(t, "mariadb-install-db", "--no-defaults", data, "--tmpdir="+s.dir, "--auth-root-authentication-method=normal", "--skip-test-db", "--skip-name-resolve")
	return s.startMySQL(t, "mariadbd", "--no-defaults", data)
}

// startOracle keeps the test's own account, since the program may lie in its home directory.
func startOracle(t testing.TB, mysqld string, options ...string) *Server {
	t.Helper()
	s, data := newMySQL(t)
	keepAccount(s.account)
	args := append([]string{mysqld, "--no-defaults", data, "--mysqlx=off"}, options...)
	if os.Geteuid() == 0 {
		args = append(args, "--user=root")
	}
	s.initialize(t, append(args, "--initialize-insecure")...)
	return s.startMySQL(t, args...)
}
