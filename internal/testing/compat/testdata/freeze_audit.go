package audit

import (
	"os"
	"testing"
)

// TestFreeze leaves the log in "tombstones" as a node does that has freed a full disk, and has
// crashed before it could log the removals.
func TestFreeze(t *testing.T) {
	l, err := Open("tombstones", "n1", minFileBytes)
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
	l.retainBytes = 1
	if err := l.emptyExpired(); err != nil {
		t.Fatal(err)
	}
	if entries, err := os.ReadDir("tombstones"); len(entries) != 3 {
		t.Fatal(entries, err)
	}
}
