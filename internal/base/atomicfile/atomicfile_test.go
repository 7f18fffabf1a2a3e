package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// expectOnly checks the content of a file, and that its directory holds nothing else.
func expectOnly(t *testing.T, path, want string) {
	t.Helper()
	got, err := os.ReadFile(path)
	entries, dirErr := os.ReadDir(filepath.Dir(path))
	must(t, err, dirErr)
	if string(got) != want || len(entries) != 1 {
		t.Errorf("content %q, want %q; directory %v", got, want, entries)
	}
}

func TestFailureKeepsOldContent(t *testing.T) {
	failure := errors.New("failure")
	for _, secret := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), strings.Repeat("n", 255))
		must(t, WriteBytes(path, []byte("old"), Options{Secret: secret}))
		if err := Write(path, Options{Secret: secret}, func(*File) error { return failure }); err != failure {
			t.Errorf("failed write: %v", err)
		}
		if err := WriteBytes(path, nil, Options{Secret: secret, Precommit: func() error { return failure }}); err != failure {
			t.Errorf("failed precommit: %v", err)
		}
		if Write(path, Options{Secret: secret}, func(f *File) error { f.Abort(); return nil }) == nil {
			t.Error("committed after Abort")
		}
		expectOnly(t, path, "old")
		must(t, WriteBytes(path, []byte("new"), Options{Secret: secret}))
		expectOnly(t, path, "new")
	}
}

func TestExclusiveLosesRace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	rival := func() error { return WriteBytes(path, []byte("first"), Options{Exclusive: true}) }
	if err := WriteBytes(path, []byte("second"), Options{Exclusive: true, Precommit: rival}); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v", err)
	}
	expectOnly(t, path, "first")
}

func TestSymbolicLinks(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.MkdirAll("a/links", 0o700), os.Mkdir("a/data", 0o700), os.Symlink("a/links", "short"),
		os.Symlink("../data/file", "a/links/link"), os.Symlink("loop", "loop"))
	for _, content := range []string{"created", "replaced"} {
		must(t, WriteBytes("short/link", []byte(content), Options{}))
		expectOnly(t, "a/data/file", content)
	}
	if err := WriteBytes("short/link", nil, Options{NoFollow: true}); !errors.Is(err, ErrNotRegular) {
		t.Errorf("NoFollow: %v", err)
	}
	if WriteBytes("loop", nil, Options{}) == nil {
		t.Error("wrote through a loop")
	}
}

func TestErrorsNameCallersPath(t *testing.T) {
	dir := t.TempDir()
	for path, want := range map[string]error{filepath.Join(dir, "no", "x"): fs.ErrNotExist, dir: ErrNotRegular} {
		if err := WriteBytes(path, nil, Options{}); !errors.Is(err, want) || !strings.HasPrefix(err.Error(), "create "+path+": ") {
			t.Errorf("%s: %v", path, err)
		}
	}
}
