package osutil

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func orFatal(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// checkSocketAt listens and dials at path, and requires that the socket is the only file in dir until it is closed.
func checkSocketAt(t *testing.T, path, dir string) {
	t.Helper()
	orFatal(t, os.MkdirAll(dir, 0o700))
	l, err := ListenUnixAnywhere(path)
	orFatal(t, err)
	info, err := os.Lstat(filepath.Join(dir, filepath.Base(path)))
	orFatal(t, err)
	if want := os.ModeSocket | 0o600; info.Mode() != want {
		t.Errorf("%s: got mode %v, want %v", path, info.Mode(), want)
	}

	conn, err := DialUnix(t.Context(), path)
	orFatal(t, err)
	orFatal(t, conn.Close())
	orFatal(t, l.Close())
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%s: %v is left behind, %v", path, left, err)
	}
}

func TestSocketPathsOfAnyLength(t *testing.T) {
	top := shortDir(t)
	for length := 1; length <= 120; length++ {
		dir := filepath.Join(top, strings.Repeat("x", length))
		checkSocketAt(t, filepath.Join(dir, "admin.sock"), dir)
	}
}

func TestSocketPathsThatBeginWithAt(t *testing.T) {
	t.Chdir(shortDir(t))
	for length := range 120 {
		dir := "@" + strings.Repeat("x", length)
		checkSocketAt(t, filepath.Join(dir, "admin.sock"), dir)
	}

	l, err := ListenUnix("@.sock")
	orFatal(t, err)
	defer l.Close()
	if _, err := ListenUnix("@.sock"); err == nil {
		t.Error("a socket in use was replaced")
	}
}

func TestLongSocketPathFromLinkedDirectory(t *testing.T) {
	long := strings.Repeat("x", maxSocketPath)
	top := filepath.Join(t.TempDir(), long)
	orFatal(t, os.MkdirAll(filepath.Join(top, "real", "work"), 0o700))
	orFatal(t, os.Mkdir(filepath.Join(top, "real", "n1"), 0o700)) // where ../n1 leads
	orFatal(t, os.Symlink(filepath.Join("real", "work"), filepath.Join(top, "work")))
	t.Chdir(filepath.Join(top, "work"))

	checkSocketAt(t, filepath.Join(top, "n1", "admin.sock"), filepath.Join(top, "n1"))
	checkSocketAt(t, filepath.Join("..", long, "admin.sock"), filepath.Join(top, "real", long))
	if short, _, err := shortSocketPath(filepath.Join(top, "work", "admin.sock")); short != "admin.sock" {
		t.Errorf("got %q, %v for a socket in the working directory, want its name", short, err)
	}
}

func TestLinkToSocketIsPrivate(t *testing.T) {
	path := filepath.Join(t.TempDir(), strings.Repeat("x", maxSocketPath), "admin.sock")
	first, release, err := shortSocketPath(path)
	orFatal(t, err)
	second, releaseSecond, err := shortSocketPath(path)
	orFatal(t, err)
	defer releaseSecond()

	private := filepath.Dir(filepath.Dir(first))
	if private == filepath.Dir(filepath.Dir(second)) {
		t.Errorf("two links share the directory %s", private)
	}
	info, err := os.Lstat(private)
	orFatal(t, err)
	if want := os.ModeDir | 0o700; info.Mode() != want {
		t.Errorf("got mode %v, want %v", info.Mode(), want)
	}
	release()
	if _, err := os.Lstat(private); err == nil {
		t.Errorf("%s is left behind", private)
	}
}
