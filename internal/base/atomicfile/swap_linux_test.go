package atomicfile

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// replaceDuring replaces a file that holds "old" by one that holds "new". Each action runs just before the
// exchange of its number. It returns what the file holds afterwards, or "" if it is gone.
func replaceDuring(t *testing.T, actions ...func(path string)) (content string, err error) {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte("old"), 0o600), os.Chmod(path, 0o640))
	before, err := os.Stat(path)
	must(t, err)

	original := exchange
	defer func() { exchange = original }()
	exchange = func(a, b string) error {
		if len(actions) > 0 {
			actions[0](path)
			actions = actions[1:]
		}
		return original(a, b)
	}
	unchanged := func(now fs.FileInfo) bool {
		return now.Size() == before.Size() && now.ModTime().Equal(before.ModTime())
	}
	err = WriteBytes(path, []byte("new"), Options{Unchanged: unchanged})

	if others, _ := filepath.Glob(filepath.Join(filepath.Dir(path), ".*")); len(others) > 0 {
		t.Errorf("%q are left", others)
	}
	stored, _ := os.ReadFile(path)
	return string(stored), err
}

func TestSwapUndoesNothing(t *testing.T) {
	type actions = []func(string)
	remove := func(path string) { must(t, os.Remove(path)) }
	// The other file has the same size, time and mode, so that only its identity tells.
	replaceBy := func(content string) func(string) {
		return func(path string) {
			before, err := os.Stat(path)
			must(t, err)
			must(t, os.WriteFile(path+"2", []byte(content), 0o600), os.Chmod(path+"2", before.Mode()))
			must(t, os.Chtimes(path+"2", before.ModTime(), before.ModTime()))
			must(t, os.Rename(path+"2", path))
		}
	}

	for name, c := range map[string]struct {
		actions actions
		content string
		err     error
	}{
		"nothing happens":        {nil, "new", nil},
		"deleted":                {actions{remove}, "", fs.ErrNotExist},
		"replaced":               {actions{replaceBy("2nd")}, "2nd", ErrChanged},
		"replaced, then deleted": {actions{replaceBy("2nd"), remove}, "", fs.ErrNotExist},
		"replaced twice":         {actions{replaceBy("2nd"), replaceBy("3rd")}, "3rd", ErrChanged},
	} {
		if content, err := replaceDuring(t, c.actions...); content != c.content || !errors.Is(err, c.err) {
			t.Errorf("%s: got %q and %v, want %q and %v", name, content, err, c.content, c.err)
		}
	}
}

// An open that would block breaks the lease just as one that waits does.
func TestSwapYieldsToALateWriter(t *testing.T) {
	content, err := replaceDuring(t, func(path string) {
		if _, err := unix.Open(path, unix.O_WRONLY|unix.O_NONBLOCK, 0); err != unix.EWOULDBLOCK {
			t.Fatalf("opening the leased file: got %v, want EWOULDBLOCK", err)
		}
	})
	if content != "old" || !errors.Is(err, ErrWriter) {
		t.Errorf("got %q and %v, want the old file and ErrWriter", content, err)
	}
}

func TestSwapRenamesWithoutExchange(t *testing.T) {
	original := exchange
	defer func() { exchange = original }()
	exchange = func(string, string) error { return unix.EINVAL }

	if content, err := replaceDuring(t); content != "new" || err != nil {
		t.Errorf("got %q and %v, want the new file", content, err)
	}
	remove := func(path string) { must(t, os.Remove(path)) }
	if content, err := replaceDuring(t, remove); content != "" || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("deleted: got %q and %v, want no file", content, err)
	}
}

// Otherwise a rotation would give back the access that an administrator has just taken away.
func TestSwapUndoesNoChangeOfAccess(t *testing.T) {
	// This ACL denies one user all access, and leaves the mode 0640 as it is.
	acl, err := hex.DecodeString("02000000" + "01000600ffffffff" + "0200000067120000" + "04000400ffffffff" + "10000400ffffffff" + "20000000ffffffff")
	must(t, err)
	for name, change := range map[string]func(path string) error{
		"mode":  func(path string) error { return os.Chmod(path, 0o600) },
		"owner": func(path string) error { return os.Chown(path, 4711, -1) },
		"group": func(path string) error { return os.Chown(path, -1, 4711) },
		"ACL":   func(path string) error { return unix.Setxattr(path, aclAttribute, acl, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			content, err := replaceDuring(t, func(path string) {
				if err := change(path); err != nil {
					t.Skipf("cannot make this change: %v", err)
				}
			})
			if content != "old" || !errors.Is(err, ErrChanged) {
				t.Errorf("got %q and %v, want the old file and ErrChanged", content, err)
			}
		})
	}
}

func TestLongAttributeIsRead(t *testing.T) {
	path, want := filepath.Join(t.TempDir(), "file"), strings.Repeat("v", 1000)
	must(t, os.WriteFile(path, nil, 0o600))
	if err := unix.Setxattr(path, "user.long", []byte(want), 0); err != nil {
		t.Skipf("cannot set an attribute: %v", err)
	}
	if got, err := attribute(path, "user.long"); string(got) != want {
		t.Errorf("got %d bytes and %v, want %d", len(got), err, len(want))
	}
}

// lsyncd deletes its copy of a file whose last event is a departure.
func TestTargetsLastEventIsItsArrival(t *testing.T) {
	watch, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	must(t, err)
	defer unix.Close(watch)
	_, err = replaceDuring(t, func(path string) {
		_, err := unix.InotifyAddWatch(watch, filepath.Dir(path), unix.IN_MOVE|unix.IN_DELETE)
		must(t, err)
	})
	must(t, err)

	events := make([]byte, 4096)
	size, err := unix.Read(watch, events)
	must(t, err)
	var last uint32
	for events = events[:size]; len(events) > 0; {
		mask, nameSize := binary.NativeEndian.Uint32(events[4:]), binary.NativeEndian.Uint32(events[12:])
		if unix.ByteSliceToString(events[unix.SizeofInotifyEvent:][:nameSize]) == "file" {
			last = mask
		}
		events = events[unix.SizeofInotifyEvent+nameSize:]
	}
	if last != unix.IN_MOVED_TO {
		t.Errorf("the last event is %#x, want IN_MOVED_TO", last)
	}
}

// FUSE hides a file that is open before it renames another onto it.
func TestOldFileIsClosedBeforeARename(t *testing.T) {
	original := exchange
	defer func() { exchange = original }()
	exchange = func(string, string) error { return unix.EINVAL }
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte("old"), 0o600))

	var open bool // at the last check
	unchanged := func(fs.FileInfo) bool {
		old, err := os.Open(path)
		must(t, err)
		defer old.Close()
		release, alone := HoldAlone(old)
		release()
		open = !alone
		return true
	}
	must(t, WriteBytes(path, []byte("new"), Options{Unchanged: unchanged}))
	if open {
		t.Error("the old file is still open")
	}
}
