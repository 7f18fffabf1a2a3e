//go:build system

package rotation

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
)

func TestRotateSQLite(t *testing.T) {
	t.Parallel()
	cluster, _ := e2e.RotateCluster(t, 3)
	c, url := e2e.FilesClient{T: t, Config: cluster.ClientConfig()}, sqltest.SQLite(t)
	object, db := c.Run(0, "", []byte("078-05-1120"), "encrypt"), sqltest.Open(t, url)
	sqltest.Exec(t, db, "CREATE TABLE users (id integer PRIMARY KEY, ssn)")
	sqltest.Exec(t, db, "INSERT INTO users VALUES (1, $1), (2, $2), (3, NULL), (4, 'plaintext')", object, "vault:v1:"+base64.StdEncoding.EncodeToString(object))
	rotate := func(code int, want string, args ...string) {
		t.Helper()
		c.Run(code, want, nil, append([]string{"rotate", "--db", url, "--table", "users", "--column", "ssn"}, args...)...)
	}
	rotate(2, `it has "id", "ssn"`, "--key", "uid")
	rotate(2, "exactly one --column", "--column", "id")
	rotate(2, "cannot be combined", ".")
	rotate(2, "requires --queue", "--detach")
	rotate(2, "omit --queue", "--queue", url, "--check")
	rotate(2, "PostgreSQL database is required", "--queue", url)

	e2e.NewEpoch(t, cluster, "files")
	rotate(20, "2 left behind, 1 unreadable", "--check")
	rotate(20, "4: not an object", "--key", "id")
	sqltest.Exec(t, db, "UPDATE users SET ssn = NULL WHERE ssn = 'plaintext'")
	rotate(0, "2 skipped: NULL", "--check")
	rotate(0, "found no object of keyset default", "--check", "--keyset", "default")
	unnamed := exec.Command(filepath.Join(e2e.Bin, "tae-client"), "--config", c.Config, "rotate", "--check", "--db", url, "--table", "users", "--column", "ssn")
	if out, _ := unnamed.CombinedOutput(); unnamed.ProcessState.ExitCode() != 20 {
		t.Errorf("a check without --keyset passed, although it found only another keyset:\n%s", out)
	}

	sqltest.Exec(t, db, "CREATE TABLE tae_columns (table_name, column_name, index_key, PRIMARY KEY (table_name, column_name))")
	sqltest.Exec(t, db, "INSERT INTO tae_columns VALUES ('users', 'age', $1), ('users', 'zip', $2)", object, c.Run(0, "", nil, "encrypt", "--keyset", "default"))
	rotate(20, `index key "users","age": left behind`, "--check")
	rotate(0, "run again with --keyset default")
	rotate(0, "files    2      3", "--check")
	e2e.DestroyEpoch(t, cluster, "files", 1)
	c.Run(0, "078-05-1120", sqltest.Value[[]byte](t, db, "SELECT ssn FROM users WHERE id = 1"), "decrypt")

	// The queue's subcommands do not hide a directory of the same name.
	cmd := exec.Command(filepath.Join(e2e.Bin, "tae-client"), "--config", c.Config, "rotate", "status", "--dry-run")
	cmd.Dir = t.TempDir()
	if err := os.Mkdir(filepath.Join(cmd.Dir, "status"), 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "0 of 0 objects") {
		t.Errorf("%v: %s", err, out)
	}
}
