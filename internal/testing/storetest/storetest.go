// Package storetest checks that a client.Store keeps the promises that rotation relies on.
package storetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/must"
)

// A Factory returns a new store that holds only these items, which are ASCII text, under
// ascending names of its choice.
type Factory func(t *testing.T, items [][]byte) client.Store

// count exceeds ten, so that numeric and lexical order differ.
const count = 12

// Run tests the contract of client.Store, and that of client.BatchStore if it applies.
func Run(t *testing.T, newStore Factory) {
	s := suite{}
	for i := range count {
		s.items = append(s.items, fmt.Appendf(nil, "item %d", i))
	}
	s.store = newStore(t, s.items)
	if s.names = s.list(t, ""); len(s.names) != count {
		t.Fatalf("listed %q, want %d names", s.names, count)
	}
	t.Run("order", s.testOrder)
	t.Run("resumption", s.testResumption)
	t.Run("canceled listing", s.testCanceledListing)
	t.Run("replacement", s.testReplacement)
	t.Run("failed write", s.testFailedWrite)
	if _, ok := s.store.(client.BatchStore); ok {
		t.Run("batch", s.testBatch)
	}
	if names := s.list(t, ""); !slices.Equal(names, s.names) {
		t.Errorf("the writes changed the listing from %q to %q", s.names, names)
	}
}

// The tests of a suite share one store, and each writes to items of its own.
type suite struct {
	store client.Store
	items [][]byte
	names []string
}

func (s suite) list(t *testing.T, after string) (names []string) {
	t.Helper()
	must.Succeed(t, s.store.List(t.Context(), after, func(name string) bool { names = append(names, name); return true }))
	return names
}

// expect checks the content of an item, and returns its version.
func (s suite) expect(t *testing.T, i int, want string) string {
	t.Helper()
	r, version, err := s.store.Open(t.Context(), s.names[i])
	must.Succeed(t, err)
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || string(got) != want {
		t.Errorf("%s holds %q, %v; want %q", s.names[i], got, err, want)
	}
	return version
}

func (s suite) replace(t *testing.T, i int, version string, content io.Reader) error {
	return s.store.Replace(t.Context(), s.names[i], version, func(w io.Writer) error {
		_, err := io.Copy(w, content)
		return err
	})
}

func (s suite) testOrder(t *testing.T) {
	for i, item := range s.items {
		s.expect(t, i, string(item))
	}
	calls := 0
	if err := s.store.List(t.Context(), "", func(string) bool { calls++; return false }); err != nil || calls != 1 {
		t.Errorf("a listing stopped at the first name made %d calls: %v", calls, err)
	}
}

func (s suite) testResumption(t *testing.T) {
	for i, name := range s.names {
		if rest := s.list(t, name); !slices.Equal(rest, s.names[i+1:]) {
			t.Errorf("after %s: %q", name, rest)
		}
	}
}

func (s suite) testCanceledListing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	calls := 0
	if err := s.store.List(ctx, "", func(string) bool { calls++; return true }); err == nil && calls != count {
		t.Errorf("%d of %d names passed for a complete listing", calls, count)
	}
}

func (s suite) testReplacement(t *testing.T) {
	old, version, err := s.store.Open(t.Context(), s.names[0])
	must.Succeed(t, err)
	defer old.Close()
	must.Succeed(t, s.replace(t, 0, version, io.MultiReader(strings.NewReader("new "), old)))
	if err := s.replace(t, 0, version, strings.NewReader("stale")); !errors.Is(err, client.ErrChanged) {
		t.Errorf("a write with a stale version: %v, want ErrChanged", err)
	}
	s.expect(t, 0, "new item 0")
}

func (s suite) testFailedWrite(t *testing.T) {
	version, broken := s.expect(t, 1, "item 1"), errors.New("broken")
	if err := s.replace(t, 1, version, io.MultiReader(strings.NewReader("half"), iotest.ErrReader(broken))); !errors.Is(err, broken) {
		t.Errorf("got %v, want the writer's error", err)
	}
	if s.expect(t, 1, "item 1") != version {
		t.Error("a failed write changed the version")
	}
}

func (s suite) testBatch(t *testing.T) {
	const first, changed = 2, 3
	store := s.store.(client.BatchStore)
	var entries []client.Entry
	err := store.Scan(t.Context(), s.names[first-1], func(e client.Entry) bool {
		i := first + len(entries)
		if i >= count || e.Err != nil || e.Name != s.names[i] || e.Version != s.expect(t, i, string(e.Data)) {
			t.Errorf("Scan and Open disagree on %+v", e)
		}
		e.Data = []byte("batch")
		entries = append(entries, e)
		return true
	})
	if err != nil || len(entries) != count-first {
		t.Fatalf("scanned %d entries: %v", len(entries), err)
	}
	// Only the case changes, which a collation may ignore.
	must.Succeed(t, s.replace(t, changed, entries[changed-first].Version, strings.NewReader("ITEM 3")))
	errs := store.ReplaceBatch(t.Context(), entries)
	if len(errs) != len(entries) {
		t.Fatalf("%d results for %d entries", len(errs), len(entries))
	}
	for i, err := range errs {
		content, want := "batch", error(nil)
		if first+i == changed {
			content, want = "ITEM 3", client.ErrChanged
		}
		if s.expect(t, first+i, content); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", entries[i].Name, err, want)
		}
	}
}
