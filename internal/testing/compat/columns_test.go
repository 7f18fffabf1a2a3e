package compat

import (
	"compress/gzip"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// The database was encrypted under the frozen cluster. Its POPE tree has been split.
func TestColumnsVersion1Open(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	f := v010.unpack(t)
	f.start()
	archive, err := os.Open("testdata/columns-v1.db.gz")
	f.check(err)
	defer archive.Close()
	reader, err := gzip.NewReader(archive)
	f.check(err)
	database, err := io.ReadAll(reader)
	f.check(err)
	f.check(os.WriteFile(f.path("columns.db"), database, 0o600))
	f.openColumns("sqlite:columns.db")
}

// openColumns queries the table staff through every index, then reindexes one column and decrypts another.
func (f fixture) openColumns(db string) {
	column := func(args string) string {
		return string(f.run(0, "tae-client", strings.Fields("column "+args+" --table staff --db "+db)...))
	}
	const want = "id,n,pay,day,seen,name\n2,-38,2.25,2024-02-29,2024-02-29T00:00:00.5Z,Zoë 2\n"
	for _, where := range []string{"n=-38", "pay=2.25", "day=2024-02-29", "seen=2024-02-29T00:00:00.5Z", "name>'Z'"} {
		if got := column("query --where " + where); got != want {
			f.Errorf("%s: got %q", where, got)
		}
	}
	column("reindex --column pay")
	if got := column("query --where pay=2.25"); got != want {
		f.Errorf("after reindex: got %q", got)
	}
	if got := column("decrypt --column n"); got != "rows decrypted: 80\n" {
		f.Error(got)
	}
}
