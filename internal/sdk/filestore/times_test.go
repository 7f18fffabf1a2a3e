package filestore_test

import (
	"os"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/protocol"
)

var longAgo = time.Unix(1e9, 0)

// oldBackup changes to a new directory, and writes backups/monday/db with the time longAgo on every level.
func oldBackup(t *testing.T, object []byte) (paths []string) {
	t.Chdir(t.TempDir())
	write(t, object, "backups/monday/db")
	paths = []string{"backups", "backups/monday", "backups/monday/db"}
	for _, path := range paths {
		must.Succeed(t, os.Chtimes(path, time.Time{}, longAgo))
	}
	return paths
}

// advance returns how far the time of a file is from longAgo.
func advance(t *testing.T, path string) time.Duration {
	info, err := os.Stat(path)
	must.Succeed(t, err)
	return info.ModTime().Sub(longAgo)
}

// A cleanup job must still know the age of a file and of its directory, and a mirror must see a change.
func TestRotatedFileKeepsItsAge(t *testing.T) {
	d := rotatetest.New(t, protocol.SuiteTAE1)
	object, k := d.Outdated(), d.Keyset()
	reencrypt := client.RotateOptions{Reencrypt: &client.Reencryption{To: k}}
	for name, rotate := range map[string]func(){
		"directory": func() {
			mustRotate(t, k, client.NewDirectory("backups"), client.RotateOptions{}, "monday/db moved 1>2")
		},
		"re-encryption": func() { mustRotate(t, k, client.NewDirectory("backups"), reencrypt, "monday/db moved 1>2") },
		"token": func() {
			_, err := client.ApplyToken(t.Context(), client.NewFiles("backups/monday/db"), "backups/monday/db", rotatetest.TokenFor(t, k, object))
			must.Succeed(t, err)
		},
	} {
		paths := oldBackup(t, object)
		rotate()

		for i, want := range []time.Duration{0, 4 * time.Second, 4 * time.Second} {
			if got := advance(t, paths[i]); got != want {
				t.Errorf("%s: the time of %s has advanced by %v, want %v", name, paths[i], got, want)
			}
		}
		info, err := os.Stat("backups/monday/db")
		must.Succeed(t, err)
		if atomicfile.ChangedSinceFinished("backups/monday/db", info) {
			t.Errorf("%s: the mark of the finished file has another time", name)
		}
	}
}

func TestDirectoryIsNoOlderThanANewEntry(t *testing.T) {
	d := rotatetest.New(t, protocol.SuiteTAE1)
	oldBackup(t, d.Outdated())
	for _, err := range d.Keyset().Rotate(t.Context(), client.NewDirectory("backups"), client.RotateOptions{}) {
		must.Succeed(t, err)
		write(t, nil, "backups/monday/new")
	}

	if dir, entry := advance(t, "backups/monday"), advance(t, "backups/monday/new"); dir < entry {
		t.Errorf("the directory is %v older than its new entry", entry-dir)
	}
}

// A mirror that compares with the time of its last copy would otherwise keep the old object.
func TestNewTimes(t *testing.T) {
	d := rotatetest.New(t, protocol.SuiteTAE1)
	paths := oldBackup(t, d.Outdated())
	mustRotate(t, d.Keyset(), client.NewDirectory("backups").WithNewTimes(), client.RotateOptions{}, "monday/db moved 1>2")

	for _, path := range paths[1:] {
		if age := time.Since(longAgo.Add(advance(t, path))); age > time.Hour {
			t.Errorf("%s is %v old", path, age)
		}
	}
}

// A cleanup goes by the time of a dated directory, whatever the times of its entries.
func TestDirectoryKeepsItsAgeBesideNewerEntries(t *testing.T) {
	d := rotatetest.New(t, protocol.SuiteTAE1)
	oldBackup(t, d.Outdated())
	write(t, nil, "backups/monday/log")
	write(t, nil, "backups/sunday/.db.tae-part.7.tmp")
	for path, modified := range map[string]time.Time{
		"monday/db": time.Now().Add(-time.Second), "monday/log": time.Now().Add(-time.Hour), "monday": longAgo, "sunday": longAgo,
	} {
		must.Succeed(t, os.Chtimes("backups/"+path, time.Time{}, modified))
	}
	complete := func(string) bool { return true }
	for r, err := range d.Keyset().Rotate(t.Context(), client.NewDirectory("backups"), client.RotateOptions{Complete: complete}) {
		must.Succeed(t, err)
		if r.Name == "monday/db" && r.State != client.RotateMoved {
			t.Errorf("got %+v", r)
		}
	}

	for _, dir := range []string{"backups/monday", "backups/sunday"} {
		if got := advance(t, dir); got != 4*time.Second {
			t.Errorf("the time of %s has advanced by %v", dir, got)
		}
	}
}
