//go:build unix

package filestore_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/protocol"
)

// What root rotates still belongs to its owner, who could otherwise not read it any more.
func TestRotateKeepsOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	d := rotatetest.New(t, protocol.SuiteTAE1)
	dir := t.TempDir()
	write(t, d.Outdated(), dir, "a")
	name := filepath.Join(dir, "a")
	if err := os.Chown(name, 1234, 5678); err != nil {
		t.Fatal(err)
	}
	mustRotate(t, d.Keyset(), client.NewDirectory(dir), client.RotateOptions{}, "a moved 1>2")
	info, err := os.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	if s := info.Sys().(*syscall.Stat_t); s.Uid != 1234 || s.Gid != 5678 {
		t.Errorf("now of %d:%d", s.Uid, s.Gid)
	}
}
