package rotator_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/protocol"
)

// The same names in another working directory are other files, and their rotation does not go
// on where that of the first ones stopped.
func TestCursorOfFilesElsewhere(t *testing.T) {
	d := rotatetest.New(t, protocol.SuiteTAE1)
	object := d.Outdated()
	o := client.RotateOptions{Cursor: filepath.Join(t.TempDir(), "cursor")}
	bad := append([]byte(nil), object...)
	bad[50] ^= 1
	for _, third := range [][]byte{bad, object} {
		t.Chdir(t.TempDir())
		for name, b := range map[string][]byte{"1": object, "2": object, "3": third} {
			if err := os.WriteFile(name, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if list, err := rotateAll(t, d.Keyset(), client.NewFiles("1", "2", "3"), o); err != nil || len(list) != 3 {
			t.Errorf("%v: %+v", err, list)
		}
	}
}

type namedStore struct {
	*client.MemoryStore
	id string
}

func (s namedStore) StoreID() string { return s.id }

// Two tables have the same keys. Each resumes from its own cursor only, with or without an ID.
func TestCursorOfAnotherStore(t *testing.T) {
	d := rotatetest.New(t, protocol.SuiteTAE1)
	object := d.Outdated()
	for _, identified := range []bool{false, true} {
		o := client.RotateOptions{Cursor: filepath.Join(t.TempDir(), "cursor")}
		for _, id := range []string{"users", "orders"} {
			table := new(client.MemoryStore)
			table.Put("1", object)
			table.Put("2", object[:40])
			var s client.Store = table
			if identified {
				s = namedStore{table, id}
			}
			mustRotate(t, d.Keyset(), s, o, "1 moved 1>2", "2 failed 0>0")
			mustRotate(t, d.Keyset(), s, o, "2 failed 0>0")
		}
	}
}

// The cursor names the last file as it was given. Given otherwise, all files may come before it.
func TestCursorOfFilesByOtherNames(t *testing.T) {
	d := rotatetest.New(t, protocol.SuiteTAE1)
	object := d.Outdated()
	dir := t.TempDir()
	t.Chdir(dir)
	o := client.RotateOptions{Cursor: filepath.Join(t.TempDir(), "cursor")}
	bad := append([]byte(nil), object...)
	bad[50] ^= 1
	for name, b := range map[string][]byte{"a": object, "b": bad} {
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, prefix := range []string{"", dir + "/"} {
		if list, err := rotateAll(t, d.Keyset(), client.NewFiles(prefix+"a", prefix+"b"), o); err != nil || len(list) != 2 {
			t.Errorf("%v: %+v", err, list)
		}
	}
}
