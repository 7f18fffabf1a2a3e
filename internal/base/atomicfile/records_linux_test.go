package atomicfile

import (
	"io/fs"
	"os"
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

// A rotation marks its result as finished, which would hide that cp has put another object into an output.
func TestRotationDropsTheOriginOfAnOverwrittenFile(t *testing.T) {
	for want, overwritten := range map[string]bool{"old": false, "": true} {
		path := filepath.Join(t.TempDir(), "output")
		must(t, WriteBytes(path, nil, Options{Finished: true}))
		if err := unix.Setxattr(path, OriginAttribute, []byte("old"), 0); err != nil {
			t.Skipf("the file system has no extended attributes: %v", err)
		}
		if overwritten {
			must(t, os.WriteFile(path, []byte("another object"), 0))
		}

		must(t, WriteBytes(path, nil, Options{Finished: true, KeepRecords: true}))
		if got, _ := attribute(path, OriginAttribute); string(got) != want {
			t.Errorf("overwritten: %v; got the origin %q, want %q", overwritten, got, want)
		}
	}
}
