package compat

import (
	"compress/gzip"
	"io"
	"os"
	"strings"
	"testing"
)

// The database was encrypted under the frozen cluster. Its POPE tree has been split.
func TestColumnsVersion1Open(t *testing.T) {
	t.Parallel()
	f := unpack(t)
	f.start()
	archive, err := os.Open("testdata/columns-v1.db.gz")
	f.check(err)
	defer archive.Close()
	reader, err := gzip.NewReader(archive)
	f.check(err)
	database, err := io.ReadAll(reader)
	f.check(err)
	f.check(os.WriteFile(f.path("columns.db"), database, 0o600))

	column := func(args string) string {
		return string(f.run(0, "tae-client", strings.Fields("column "+args+" --db sqlite:columns.db --table staff")...))
	}
	const want = "id,n,pay,day,seen,name\n2,-38,2.25,2024-02-29,2024-02-29T00:00:00.5Z,Zoë 2\n"
	for _, where := range []string{"n=-38", "pay=2.25", "day=2024-02-29", "seen=2024-02-29T00:00:00.5Z", "name>'Z'"} {
		if got := column("query --where " + where); got != want {
			t.Errorf("%s: got %q", where, got)
		}
	}
	if got := column("decrypt --column n"); got != "rows decrypted: 80\n" {
		t.Error(got)
	}
}
