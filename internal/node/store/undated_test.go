package store

import (
	"slices"
	"testing"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/protocol"
)

// The name is the whole format, so it is frozen here.
func TestUndatedMarks(t *testing.T) {
	const frozen = "ab010000000000000000000000000000-12"
	fsys, keyset := disk.NewSim(), protocol.KeysetID{0xab, 1}
	active, earlier, unmarked := Undated{keyset, 12}, Undated{keyset, 1}, Undated{keyset, 13}
	if got, err := LoadUndated(fsys, []Undated{active}); got != nil || err != nil {
		t.Fatalf("without the directory: got %v and %v", got, err)
	}

	for _, u := range []Undated{active, earlier} {
		if err := u.Mark(fsys); err != nil {
			t.Fatal(err)
		}
	}
	got, err := LoadUndated(fsys, []Undated{active, unmarked})
	if err != nil || !slices.Equal(got, []Undated{active}) {
		t.Errorf("got %v and %v, want only %v", got, err, active)
	}
	if names, err := fsys.List("undated"); err != nil || !slices.Equal(names, []string{frozen}) {
		t.Errorf("got the files %q and %v, want only %s", names, err, frozen)
	}

	for range 2 {
		if err := active.Unmark(fsys); err != nil {
			t.Error(err)
		}
	}
	if got, err := LoadUndated(fsys, []Undated{active}); got != nil || err != nil {
		t.Errorf("after the removal: got %v and %v", got, err)
	}
}
