package client_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// Objects move to the active epoch and are returned in order, even if some of them are
// bad.
func TestRewrap(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		d := newDirect(t, suite, 3, 2)
		seal := func(text string) []byte {
			object, err := d.client().Encrypt(t.Context(), []byte(text), []byte(text))
			if err != nil {
				t.Fatal(err)
			}
			return object
		}
		var objects [][]byte
		for i := range 140 { // more than one request
			objects = append(objects, seal(string(rune('a'+i%26))))
		}
		other, err := newDirect(t, suite, 3, 2).client().Encrypt(t.Context(), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		objects[3], objects[4], objects[5] = objects[2], []byte("no object"), other
		d.next()
		objects[6] = seal("g")
		before := slices.Clone(objects)
		for i := range before {
			before[i] = bytes.Clone(objects[i])
		}

		k := d.client()
		results, err := k.Rewrap(t.Context(), objects)
		if err != nil || len(results) != len(objects) {
			t.Fatalf("%v: %d results, %v", suite, len(results), err)
		}
		for i := range objects {
			if !bytes.Equal(objects[i], before[i]) {
				t.Errorf("%v: the caller's object %d was changed", suite, i)
			}
		}
		if !errors.Is(results[4].Err, client.ErrNotObject) || !errors.Is(results[5].Err, client.ErrUnknownKeyset) || results[4].Data != nil || results[5].Data != nil {
			t.Errorf("%v: %v, %v", suite, results[4].Err, results[5].Err)
		}
		if !bytes.Equal(results[6].Data, objects[6]) {
			t.Errorf("%v: what is current was changed", suite)
		}
		d.destroy(1)
		for i, r := range results {
			if i == 4 || i == 5 {
				continue
			}
			want := string(rune('a' + i%26))
			if i == 3 {
				want = "c"
			}
			if m, err := k.Decrypt(t.Context(), r.Data, []byte(want)); err != nil || string(m) != want {
				t.Fatalf("%v: object %d: %q %v, %v", suite, i, m, err, r.Err)
			}
		}
		if results, err := k.Rewrap(t.Context(), nil); err != nil || len(results) != 0 {
			t.Errorf("%v: of nothing: %v %v", suite, results, err)
		}
	}
}

// If too few nodes answer to find a liar, no result can replace a good object. If no
// quorum answers, the whole call fails.
func TestRewrapUnchecked(t *testing.T) {
	t.Parallel()
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	k := d.client()
	object, err := k.Encrypt(t.Context(), []byte("m"), nil)
	if err != nil {
		t.Fatal(err)
	}
	d.next()
	d.set(func() { d.down[1] = true })
	results, err := k.Rewrap(t.Context(), [][]byte{object})
	if err != nil || !errors.Is(results[0].Err, client.ErrFewAnswers) || results[0].Data != nil || !client.Retryable(results[0].Err) {
		t.Errorf("one node down: %+v %v", results, err)
	}
	d.set(func() { d.down[2] = true })
	if results, err := k.Rewrap(t.Context(), [][]byte{object}); !errors.Is(err, client.ErrQuorum) || results != nil {
		t.Errorf("two nodes down: %+v %v", results, err)
	}
}

// Where even all nodes are too few to find a lie, trying again does not help.
func TestRewrapNeverChecked(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 2, 2)
	object := d.outdated()
	results, err := d.client().Rewrap(t.Context(), [][]byte{object})
	if err != nil || results[0].Err == nil || client.Retryable(results[0].Err) || !strings.Contains(results[0].Err.Error(), "2t-1 = 3") {
		t.Errorf("%v, %+v", err, results)
	}
}
