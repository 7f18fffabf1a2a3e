//go:build system

package compat

import (
	"compress/gzip"
	"io"
	"os"
	"testing"
)

// The database was encrypted under the frozen cluster. Its POPE tree has been split.
func TestColumnsVersion1Open(t *testing.T) {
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
