package place

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tae/tae/internal/rotation"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestWhatChangesAPlace(t *testing.T) {
	mountTable = filepath.Join(t.TempDir(), "mountinfo")
	defer func() { mountTable = "/proc/self/mountinfo" }()
	t.Chdir(t.TempDir())
	top, err := filepath.EvalSymlinks(os.Getenv("PWD"))
	must(t, err)
	mount := func(path string) error {
		return os.WriteFile(mountTable, []byte("36 35 98:0 / "+top+"/"+path+" rw - ext4 /dev/sdb rw\n"), 0o600)
	}
	replace := func(path string) error {
		must(t, os.Rename(path, filepath.Join(t.TempDir(), "old")))
		return os.Mkdir(path, 0o700)
	}
	must(t, os.MkdirAll("data/disk 2", 0o700))
	must(t, os.Symlink("data", "link"))
	must(t, mount("data"))
	excluded, err := rotation.ParsePatterns([]string{"proc"})
	must(t, err)
	for _, step := range []struct {
		name    string
		change  func() error
		changes bool
	}{
		{"a new file", func() error { return os.WriteFile("data/a", nil, 0o600) }, false},
		{"a mount beside it", func() error { return mount("database") }, false},
		{"an excluded mount", func() error { return mount("data/proc") }, false},
		{"a mount below it", func() error { return mount(`data/disk\0402`) }, true},
		{"another disk there", func() error { return replace("data/disk 2") }, true},
		{"its unmount", func() error { return mount("data") }, true},
		{"another directory", func() error { return replace("data") }, true},
	} {
		before := OfPath("data", excluded)
		must(t, step.change())
		after := OfPath("link", excluded)
		if after == nil || slices.Equal(before, after) == step.changes {
			t.Errorf("%s: got %q after %q", step.name, after, before)
		}
	}

	must(t, os.WriteFile("data/a", nil, 0o600))
	before := OfPath("data/a", nil)
	must(t, os.WriteFile("data/b", nil, 0o600))
	must(t, os.Rename("data/b", "data/a"))
	if after := OfPath("data/a", nil); after == nil || !slices.Equal(before, after) {
		t.Errorf("a rotated file: got %q, want %q", after, before)
	}
}

type fixed struct {
	rotation.Target
	texts []string
}

func (f fixed) Place(context.Context) []string { return f.texts }

func TestFingerprint(t *testing.T) {
	of := func(texts []string, exclude ...string) string {
		return Fingerprint(t.Context(), fixed{texts: texts}, exclude)
	}
	ab := []string{"a", "b"}
	if of(nil, "a") != "" || of(ab, "x", "y") != of(ab, "y", "x") {
		t.Error("an unknown place has a fingerprint, or the order of exclusions counts")
	}
	if of(ab) == of(ab, "x") || of(ab) == of(ab[:1], "b") {
		t.Error("an exclusion does not change the fingerprint")
	}
}
