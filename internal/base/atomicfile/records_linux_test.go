package atomicfile

import (
	"io/fs"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyARotationKeepsRecords(t *testing.T) {
	const name = recordPrefix + "input"
	records := func(fs.FileInfo) map[string]string { return map[string]string{name: "new"} }
	for want, opts := range map[string]Options{"": {}, "old": {KeepRecords: true}, "new": {Records: records}} {
		path := filepath.Join(t.TempDir(), "output")
		must(t, WriteBytes(path, nil, Options{}))
		if err := unix.Setxattr(path, name, []byte("old"), 0); err != nil {
			t.Skipf("the file system has no extended attributes: %v", err)
		}
		must(t, unix.Chmod(path, 0o400))

		must(t, WriteBytes(path, nil, opts))
		if got, _ := attribute(path, name); string(got) != want {
			t.Errorf("got the record %q, want %q", got, want)
		}
	}
}
