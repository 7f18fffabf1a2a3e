//go:build unix

package atomicfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestNamesOfTemporaryFiles(t *testing.T) {
	for name, want := range map[string]struct {
		base  string
		maybe bool
	}{
		tempName("a.tae"):       {"a.tae", true},
		tempName(".a"):          {".a", true},
		".a.b.7.rotation.tmp":   {"a.b", true},
		".notes.2026.tmp":       {"", true},
		".tae-part.7.tmp":       {"", true},
		"a.tae-part.7.tmp":      {},
		".a.tae-part..tmp":      {},
		".a.tae-part.7x.tmp":    {},
		".a.tae-part.7.tmp.tae": {},
		".a.rotation.tmp":       {},
		".7.rotation.tmp":       {},
	} {
		if base := tempOf(name); base != want.base || MayBeTemp(name) != want.maybe {
			t.Errorf("%s: got %q and %t, want %+v", name, base, MayBeTemp(name), want)
		}
	}
}

func FuzzTempName(f *testing.F) {
	f.Add("a.7.rotation")
	f.Add(strings.Repeat("n", 255))
	f.Fuzz(func(t *testing.T, path string) {
		_, name := filepath.Split(tempName(path))
		if got := tempOf(name); got != tempBase(path) || len(name) > 255 {
			t.Errorf("%q: the temporary file %q belongs to %q", path, name, got)
		}
	})
}

// leave writes a temporary file for path, as a killed writer leaves it.
func leave(t *testing.T, path string) string {
	temp := tempName(path)
	must(t, os.WriteFile(temp, []byte("plaintext"), 0o600))
	return temp
}

func TestSweepRemovesOnlyWhatHasNoWriter(t *testing.T) {
	t.Chdir(t.TempDir())
	running, err := Create("running", Options{})
	must(t, err)
	defer running.Abort()
	leave(t, "killed")
	renaming, starting, remote := leave(t, "renaming"), leave(t, "starting"), leave(t, "remote")
	started, err := os.Open(starting)
	must(t, err)
	defer started.Close()
	must(t, os.WriteFile(".notes.2026.tmp", nil, 0o600))

	synctest.Test(t, func(t *testing.T) {
		time.AfterFunc(handover/2, func() {
			claim(started)
			must(t, os.Rename(renaming, "renaming"), os.Truncate(remote, 100))
		})
		temps, err := TempsIn(".")
		must(t, err, Sweep(t.Context(), temps))
	})

	must(t, running.Commit())
	left, err := filepath.Glob("*")
	must(t, err)
	if want := []string{".notes.2026.tmp", remote, starting, "renaming", "running"}; !slices.Equal(left, want) {
		t.Errorf("got %q, want %q", left, want)
	}
}

func TestWriterSweepsOnlyItsPredecessors(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.Mkdir("disk", 0o700), os.Symlink("disk/dump", "link"))
	leave(t, "disk/dump")
	other := leave(t, "disk/other")

	synctest.Test(t, func(t *testing.T) {
		must(t, Write("link", Options{}, func(f *File) error {
			f.SweepEarlier(t.Context())
			return nil
		}))
	})

	left, err := filepath.Glob("disk/*")
	must(t, err)
	if want := []string{other, "disk/dump"}; !slices.Equal(left, want) {
		t.Errorf("got %q, want %q", left, want)
	}
}
