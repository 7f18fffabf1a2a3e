//go:build unix

package setup

import (
	"bytes"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/base/osutil"
)

// meanwhile is an empty part of a stream, which acts when it is reached.
type meanwhile func()

func (act meanwhile) Read([]byte) (int, error) {
	act()
	return 0, io.EOF
}

// The node's user owns the directory, and can change it while root receives.
func TestReceiveWritesThroughNoLink(t *testing.T) {
	stream, other := frozenTransfer(t), destinationIn(t.TempDir())
	_, err := Receive(bytes.NewReader(stream), other)
	must(t, err)
	must(t, os.RemoveAll(filepath.Join(other.Dir, "keysets")))
	must(t, os.Mkdir(filepath.Join(other.Dir, "keysets"), 0o700))
	want := filesIn(t, other.Dir)
	for name, offset := range map[string]int{"keysets": 0, "node.key": 0, "node.yaml": len(stream) - 1} {
		d := destinationIn(t.TempDir())
		link := meanwhile(func() {
			must(t, os.RemoveAll(filepath.Join(d.Dir, name)))
			must(t, os.Symlink(filepath.Join(other.Dir, name), filepath.Join(d.Dir, name)))
		})
		_, err := Receive(io.MultiReader(bytes.NewReader(stream[:offset]), link, bytes.NewReader(stream[offset:])), d)
		if !maps.Equal(filesIn(t, other.Dir), want) {
			t.Fatalf("%s: the link's target has changed, with the result %v", name, err)
		}
	}
}

func TestReceiveForAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	root := t.TempDir()
	d := destinationIn(root)
	must(t, os.Mkdir(d.Dir, 0o700))
	must(t, os.Chown(d.Dir, 1234, 1235))
	must(t, os.Mkdir(d.BackupDir, 0o755)) // like a new file system
	_, err := Receive(bytes.NewReader(frozenTransfer(t)), d)
	if files := filesIn(t, root); err == nil || !strings.Contains(err.Error(), "chown 1234:1235") || len(files) > 0 {
		t.Fatalf("got %v, and %d files", err, len(files))
	}
	must(t, os.Chown(d.BackupDir, 1234, 1235))
	_, err = Receive(bytes.NewReader(frozenTransfer(t)), d)
	must(t, err)
	for _, dir := range []string{d.Dir, d.BackupDir} {
		must(t, filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
			must(t, err)
			if owner, _ := osutil.OwnerOf(info); owner.UID != 1234 {
				t.Errorf("%s belongs to %v", name, owner)
			}
			return nil
		}))
	}
}
