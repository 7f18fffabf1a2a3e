package audit

import (
	"os"
	"syscall"
	"testing"
)

// TestFreeze leaves two logs as a node does that has freed a full disk, and has crashed before it
// could log the removals. In "marks", the directory had no room for the names of tombstones.
func TestFreeze(t *testing.T) {
	freeze(t, "tombstones", os.Rename)
	freeze(t, "marks", func(string, string) error { return syscall.ENOSPC })
}

func freeze(t *testing.T, dir string, rename func(old, new string) error) {
	l, err := Open(dir, "n1", minFileBytes)
	if err != nil {
		t.Fatal(err)
	}
	for l.number < 3 {
		if err := l.Append(Line{Kind: "operator", Op: "reload"}, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l.retainBytes, l.rename = 1, rename
	if err := l.emptyExpired(); err != nil {
		t.Fatal(err)
	}
	if entries, err := os.ReadDir(dir); len(entries) != 3 {
		t.Fatal(entries, err)
	}
}
