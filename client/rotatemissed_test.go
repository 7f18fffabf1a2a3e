package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/armor"
	"github.com/tae/tae/protocol"
)

// A rotation that ends without an error and passes over objects loses them, since the old
// epoch is destroyed afterwards. These tests are about what it could pass over.

func TestRotateLinkToDirectory(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	write(t, d.outdated(), dir, "a")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	mustRotate(t, d.client(), client.NewDirectory(link), client.RotateOptions{}, "a moved 1>2")
}

// An object as text is moved, and stays text.
func TestRotateArmored(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	dir := t.TempDir()
	var text bytes.Buffer
	a := armor.NewWriter(&text)
	if _, err := a.Write(d.outdated()); err != nil || a.Close() != nil {
		t.Fatal(err)
	}
	write(t, text.Bytes(), dir, "a")
	write(t, text.Bytes()[:len(text.Bytes())-30], dir, "cut off")
	list, err := rotateAll(t, d.client(), client.NewDirectory(dir), client.RotateOptions{})
	if err != nil || len(list) != 2 || list[0].State != client.RotateMoved || list[1].State != client.RotateFailed {
		t.Fatalf("%v %+v", err, list)
	}
	d.destroy(1)
	s := client.NewDirectory(dir)
	src, _, err := s.Open(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	var object bytes.Buffer
	if _, err := object.ReadFrom(src); err != nil {
		t.Fatal(err)
	}
	if m, err := d.client().Decrypt(t.Context(), object.Bytes(), nil); err != nil || string(m) != "m" {
		t.Errorf("%q %v", m, err)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "a")); err != nil || !bytes.HasPrefix(b, []byte("-----BEGIN")) {
		t.Errorf("%.20q %v", b, err)
	}
}

// A client that knew the keyset before the new epoch must not take its objects for current
// when it cannot ask, or when some nodes are behind.
func TestRotateOutdatedClient(t *testing.T) {
	t.Parallel()
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		for what, down := range map[string]map[int]bool{"nobody answers": {1: true, 2: true, 3: true}, "one node, which is behind": {2: true, 3: true}} {
			d := newDirect(t, suite, 3, 2)
			k := d.client()
			object, err := k.Encrypt(t.Context(), []byte("m"), nil)
			if err != nil {
				t.Fatal(err)
			}
			var s client.MemoryStore
			s.Put("a", object)
			d.next()
			d.set(func() { delete(d.epochs[1], 1); d.serve(); d.down = down })
			if list, err := rotateAll(t, k, &s, client.RotateOptions{}); !errors.Is(err, client.ErrQuorum) {
				t.Errorf("%v, %s: %v %v", suite, what, states(list), err)
			}
			if r, err := k.Rewrap(t.Context(), [][]byte{object}); !errors.Is(err, client.ErrQuorum) {
				t.Errorf("%v, %s: rewrap: %v %v", suite, what, r, err)
			}
		}
	}
	for range 10 { // which answers come first is chance
		synctest.Test(t, func(t *testing.T) {
			d := newDirect(t, protocol.SuiteTAE1, 3, 2)
			var s client.MemoryStore
			s.Put("a", d.outdated())
			d.set(func() { delete(d.epochs[1], 1); delete(d.epochs[1], 3); d.serve() }) // only node 2 has the epoch yet
			if list, err := rotateAll(t, d.client(), &s, client.RotateOptions{DryRun: true}); err != nil || list[0].State != client.RotateWould {
				t.Fatalf("nodes are behind: %v %v", states(list), err)
			}
		})
	}
}

// A cursor holds for the objects that it was made for.
func TestRotateCursorElsewhere(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	object := d.outdated()
	broken := bytes.Clone(object)
	broken[40] ^= 1
	one, two := t.TempDir(), t.TempDir()
	o := client.RotateOptions{Cursor: filepath.Join(t.TempDir(), "cursor")}
	write(t, object, one, "a")
	write(t, object, one, "\xe4a") // not UTF-8
	write(t, broken, one, "\xe4b")
	write(t, object, two, "a")
	for _, want := range []string{"a moved 1>2, \xe4a moved 1>2, \xe4b failed 1>2", "\xe4b failed 1>2"} {
		mustRotate(t, d.client(), client.NewDirectory(one), o, want)
	}
	mustRotate(t, d.client(), client.NewDirectory(two), o, "a moved 1>2")

	write(t, object, two, "a")
	write(t, broken, two, "b")
	tokens := o
	tokens.Tokens = func(string, []byte) error { return nil }
	mustRotate(t, d.client(), client.NewDirectory(two), tokens, "a token 1>2, b failed 1>2")
	mustRotate(t, d.client(), client.NewDirectory(two), o, "a moved 1>2, b failed 1>2")
}

// An epoch is made while a rotation runs. The rest is moved to it, and the run says that the
// objects before are not in it.
func TestRotateEpochMeanwhile(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	object := d.outdated()
	var s client.MemoryStore
	const count = 2000
	for i := range count {
		s.Put(fmt.Sprintf("%04d", i), object)
	}
	k, moved := d.client(), map[int]int{}
	var last error
	for r, err := range k.Rotate(t.Context(), &s, client.RotateOptions{}) {
		if last = err; err != nil {
			break
		}
		if r.State != client.RotateMoved {
			t.Fatalf("%+v", r)
		}
		if moved[r.To]++; len(moved) == 1 && moved[2] == 1 {
			d.next()
		}
	}
	if !errors.Is(last, client.ErrEpoch) || moved[2]+moved[3] != count || moved[3] == 0 {
		t.Errorf("%v %v", moved, last)
	}
	list, err := rotateAll(t, k, &s, client.RotateOptions{})
	for _, r := range list {
		if err != nil || r.Err != nil || r.To != 3 {
			t.Fatalf("again: %v %+v", err, r)
		}
	}
}

// Nodes allow fewer items at once than the client puts into a request, and few a second.
func TestLimitBelowRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		objects, err := d.client().EncryptBatch(t.Context(), make([]client.Item, 200))
		if err != nil {
			t.Fatal(err)
		}
		d.next()
		var mu sync.Mutex
		free := map[protocol.Op]time.Time{}
		d.gate = func(_ protocol.Caller, _ string, op protocol.Op, items int) *protocol.Refusal {
			if items > 100 {
				return &protocol.Refusal{Code: protocol.CodeTooLarge, Text: "at most 100"}
			}
			mu.Lock()
			defer mu.Unlock()
			if wait := time.Until(free[op]); op == protocol.OpRotate && wait > 0 {
				return &protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: uint32(wait/time.Millisecond) + 1}
			}
			free[op] = time.Now().Add(time.Duration(items) * 5 * time.Millisecond)
			return nil
		}
		results, err := d.client().EncryptBatch(t.Context(), make([]client.Item, 250))
		for i, r := range results {
			if err != nil || r.Err != nil {
				t.Fatalf("item %d: %v %v", i, err, r.Err)
			}
		}
		var s client.MemoryStore
		for i := range 200 {
			s.Put(fmt.Sprintf("%03d", i), objects[i].Data)
		}
		list, err := rotateAll(t, d.client(), &s, client.RotateOptions{NoVerify: true})
		for _, r := range list {
			if err != nil || r.Err != nil {
				t.Fatalf("%v %+v", err, r)
			}
		}
	})
}

// One node allows fewer items at once than the others. All answers are compared all the same. If
// it allows none, it lies, and may cost a few requests more, but not one for each object.
func TestRotateSmallerLimitOfOne(t *testing.T) {
	for limit, most := range map[int]int64{100: 4 * 3 * 3, 0: 4 * 3 * 15} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirect(t, protocol.SuiteTAE1, 3, 2)
			objects, err := d.client().EncryptBatch(t.Context(), make([]client.Item, 512))
			if err != nil {
				t.Fatal(err)
			}
			d.next()
			d.lieOf = func(node int, req, answer []byte) []byte {
				if s, ok := protocol.Summarize(req); ok && s.Op == protocol.OpRotate {
					d.count.Add(1)
					if node == 1 && s.Items > limit {
						return (&protocol.Refusal{Code: protocol.CodeTooLarge}).Append(nil)
					}
				}
				return answer
			}
			var s client.MemoryStore
			for i, o := range objects {
				s.Put(fmt.Sprintf("%03d", i), o.Data)
			}
			list, err := rotateAll(t, d.client(), &s, client.RotateOptions{MinResponses: 2})
			for _, r := range list {
				if err != nil || r.Err != nil || r.Unchecked != (limit == 0) {
					t.Fatalf("limit %d: %v %+v", limit, err, r)
				}
			}
			if asked := d.count.Load(); asked > most {
				t.Errorf("limit %d: %d requests", limit, asked)
			}
		})
	}
}

// Nodes allow some objects a second, one fewer than the others. A rotation waits, and compares
// all three. No node serves an object twice.
func TestRotateUnderRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		object := d.outdated()
		var mu sync.Mutex
		free := map[int]time.Time{}
		d.lieOf = func(node int, req, answer []byte) []byte {
			s, ok := protocol.Summarize(req)
			if !ok || s.Op != protocol.OpRotate {
				return answer
			}
			mu.Lock()
			defer mu.Unlock()
			if wait := time.Until(free[node]); wait > 0 {
				return (&protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: uint32(wait/time.Millisecond) + 1}).Append(nil)
			}
			free[node] = time.Now().Add(time.Duration(s.Items*(10+node)) * time.Millisecond)
			d.count.Add(int64(s.Items))
			return answer
		}
		var s client.MemoryStore
		for i := range 700 {
			s.Put(fmt.Sprintf("%03d", i), object)
		}
		list, err := rotateAll(t, d.client(), &s, client.RotateOptions{})
		for _, r := range list {
			if err != nil || r.Err != nil || r.Unchecked {
				t.Fatalf("%v %+v", err, r)
			}
		}
		if served := d.count.Load(); served != 3*700 {
			t.Errorf("the nodes served %d objects", served)
		}
	})
}

func TestRotateLongName(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	dir, name := t.TempDir(), strings.Repeat("n", 250)
	write(t, d.outdated(), dir, name)
	mustRotate(t, d.client(), client.NewDirectory(dir), client.RotateOptions{}, name+" moved 1>2")
}

// A directory that cannot be read is a failure of its own, and stops nothing.
func TestRotateUnreadableDirectory(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root can read everything")
	}
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	dir, object := t.TempDir(), d.outdated()
	write(t, object, dir, "a")
	write(t, object, dir, "lost+found", "b")
	write(t, object, dir, "z")
	if err := os.Chmod(filepath.Join(dir, "lost+found"), 0); err != nil {
		t.Fatal(err)
	}
	defer os.Chmod(filepath.Join(dir, "lost+found"), 0o700)
	mustRotate(t, d.client(), client.NewDirectory(dir), client.RotateOptions{}, "a moved 1>2", "lost+found failed 0>0", "z moved 1>2")
}

// The same when the rotation goes on from a cursor that is behind the directory's name.
func TestRotateCursorUnreadable(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root can read everything")
	}
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	object, dir := d.outdated(), t.TempDir()
	broken := bytes.Clone(object)
	broken[40] ^= 1
	write(t, object, dir, "x", "1")
	write(t, broken, dir, "x", "2")
	o := client.RotateOptions{Cursor: filepath.Join(t.TempDir(), "cursor")}
	mustRotate(t, d.client(), client.NewDirectory(dir), o, "x/1 moved 1>2", "x/2 failed 1>2")
	if err := os.Chmod(filepath.Join(dir, "x"), 0o100); err != nil {
		t.Fatal(err)
	}
	defer os.Chmod(filepath.Join(dir, "x"), 0o700)
	mustRotate(t, d.client(), client.NewDirectory(dir), o, "x failed 0>0")
}

// A cursor of the directory that a link led to does not hold for where it leads now.
func TestRotateCursorOfLink(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	object, dir := d.outdated(), t.TempDir()
	broken := bytes.Clone(object)
	broken[40] ^= 1
	write(t, object, dir, "one", "a")
	write(t, broken, dir, "one", "b")
	write(t, object, dir, "two", "a")
	o, link := client.RotateOptions{Cursor: filepath.Join(t.TempDir(), "cursor")}, filepath.Join(dir, "now")
	rotate := func(target string, want ...string) {
		t.Helper()
		_ = os.Remove(link)
		if err := os.Symlink(filepath.Join(dir, target), link); err != nil {
			t.Fatal(err)
		}
		mustRotate(t, d.client(), client.NewDirectory(link), o, want...)
	}
	rotate("one", "a moved 1>2", "b failed 1>2")
	rotate("two", "a moved 1>2")
}

// Nodes that are away for a moment do not end a rotation.
func TestRotateNodesAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		k, object := d.client(), d.outdated()
		if _, err := k.Encrypt(t.Context(), nil, nil); err != nil { // so that it knows the keyset
			t.Fatal(err)
		}
		d.set(func() { d.down = map[int]bool{1: true, 2: true} })
		time.AfterFunc(100*time.Millisecond, func() { d.set(func() { d.down = map[int]bool{} }) })
		if r, err := k.Rewrap(t.Context(), [][]byte{object}); err != nil || r[0].Err != nil {
			t.Error(r, err)
		}
	})
}

// A directory that is removed meanwhile, such as an old snapshot, stops nothing.
func TestRotateDirectoryVanishes(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a/1", "b/1", "c/1"} {
		write(t, nil, dir, name)
	}
	var names []string
	err := client.NewDirectory(dir).List(t.Context(), "", func(name string) bool {
		names = append(names, name)
		return os.RemoveAll(filepath.Join(dir, "b")) == nil
	})
	if err != nil || strings.Join(names, " ") != "a/1 c/1" {
		t.Errorf("%q %v", names, err)
	}
}
