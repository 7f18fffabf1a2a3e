package osutil

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestIsJournal(t *testing.T) {
	create := func(name string) (f *os.File, stream string) {
		f, err := os.Create(filepath.Join(t.TempDir(), name))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		var s syscall.Stat_t
		if err := syscall.Stat(f.Name(), &s); err != nil {
			t.Fatal(err)
		}
		return f, fmt.Sprint(s.Dev, ":", s.Ino)
	}
	f, own := create("stderr")
	_, inherited := create("parent")
	for stream, want := range map[string]bool{own: true, inherited: false, "": false} {
		t.Setenv("JOURNAL_STREAM", stream)
		if got := IsJournal(f); got != want {
			t.Errorf("JOURNAL_STREAM=%s: got %v, want %v", stream, got, want)
		}
	}
}
