//go:build system

package compat

import (
	"os"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
)

// The dump was encrypted under the frozen cluster of 0.2.0.
func TestColumnsVersion2Open(t *testing.T) {
	t.Parallel()
	f := v020.unpack(t)
	f.start()
	dump, err := os.ReadFile("testdata/columns-v2.sql")
	f.check(err)
	url := sqltest.SQLite(t)
	db := sqltest.Open(t, url)
	sqltest.Exec(t, db, string(dump))
	got := f.run(0, "tae-client", "column", "query", "--db", url, "--table=users", "--where", "email = 'ÉTÉ@example.com' and admin = true and badge > x'00'")
	if string(got) != "id,email,admin,badge\n1,Été@example.com,true,x00ff\n" {
		t.Errorf("got %q", got)
	}
	f.run(0, "tae-client", "column", "decrypt", "--db", url, "--table=users", "--column=email")
	schema := sqltest.Value[string](t, db, "SELECT group_concat(sql) FROM sqlite_master")
	for _, want := range []string{"varchar(80) NOT NULL DEFAULT 'none'", "CHECK (email <> '')", "(lower(email))"} {
		if !strings.Contains(schema, want) {
			t.Errorf("%s is missing from %s", want, schema)
		}
	}
}
