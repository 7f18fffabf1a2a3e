//go:build unix

package filestore_test

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/protocol"
)

// The limit is that of the process, so this test must not be parallel.
func TestSmallFilesLeaveDescriptorsToSpare(t *testing.T) {
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 256, Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before) })
	d := rotatetest.New(t, protocol.SuiteTAE1)
	dir, names := smallFiles(t, d)
	peak := 0
	list, err := rotateAll(t, d.Keyset(), client.NewDirectory(dir), duringWrites(func() {
		temporary, _ := filepath.Glob(filepath.Join(dir, ".file*"))
		peak = max(peak, len(temporary))
	}))
	if err != nil || len(list) != len(names) || peak < 1 || peak > 16 {
		t.Errorf("got %d results, %d writes at once and %v; want %d, and 1 to 16 at once", len(list), peak, err, len(names))
	}
}
