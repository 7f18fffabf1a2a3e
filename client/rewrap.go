package client

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cluster/format"
)

// Rewrap rotates objects that the caller holds, such as the column of a database table, to
// the keyset's active epoch. It needs the right to rotate, not to decrypt; nobody sees a
// plaintext, and the associated data stay bound. It does the checks of Rotate.
//
// The results are in the order of the objects, which are not changed. Where Err is nil,
// store Data in place of the object. An object that is in the active epoch already comes
// back unchanged.
//
// Under tae1, 2t-1 nodes must answer; otherwise the results have ErrFewAnswers, or ErrFewNodes if there are not so many.
// The returned error concerns the whole call; there are no results then.
func (k *Keyset) Rewrap(ctx context.Context, objects [][]byte) ([]Result, error) {
	items := make([]Item, len(objects))
	for i, object := range objects {
		items[i].Data = object
	}
	return k.byKeyset(ctx, items, (*Keyset).rewrap)
}

func (k *Keyset) rewrap(ctx context.Context, items []Item) ([]Result, error) {
	s := &rowStore{items: items, results: make([]Result, len(items))}
	for r, err := range k.Rotate(ctx, s, RotateOptions{}) {
		if len(items) > 1 && timedOut(ctx, err) {
			return nil, withAdvice(err, outOfTime(s.results))
		}
		if err != nil {
			return nil, err
		}
		i, err := s.row(r.Name)
		if err != nil {
			return nil, err
		}
		switch {
		case r.Err != nil:
			s.results[i] = Result{Err: r.Err}
		case r.State == RotateCurrent:
			s.results[i].Data = bytes.Clone(items[i].Data)
		}
	}
	for i, r := range s.results {
		if r.Err == nil && r.Data == nil { // an empty result must never replace an object
			s.results[i].Err = fmt.Errorf("client: internal error: object %d was not moved", i)
		}
	}
	return s.results, nil
}

// A rowStore is the Store of Rewrap. The names of objects are their indices in the list.
type rowStore struct {
	items   []Item
	results []Result
}

func (s *rowStore) row(name string) (int, error) {
	i, err := strconv.Atoi(name)
	if err != nil || i < 0 || i >= len(s.items) {
		return 0, fmt.Errorf("client: no object %q", name)
	}
	return i, nil
}

// List implements Store. It always begins with the first object, since Rewrap has no
// cursor. It lists the objects by epoch, so that those of a window share few requests.
func (s *rowStore) List(_ context.Context, _ string, yield func(string) bool) error {
	order, epochs := make([]int, len(s.items)), make([]uint16, len(s.items))
	for i, item := range s.items {
		order[i], epochs[i] = i, format.ObjectOrigin(item.Data).Epoch
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(epochs[a], epochs[b]) })
	for _, i := range order {
		if !yield(strconv.Itoa(i)) {
			break
		}
	}
	return nil
}

// Open implements Store.
func (s *rowStore) Open(_ context.Context, name string) (io.ReadCloser, string, error) {
	i, err := s.row(name)
	if err != nil {
		return nil, "", err
	}
	return ctxio.NewMemory(s.items[i].Data), "given", nil
}

// Replace implements Store.
func (s *rowStore) Replace(_ context.Context, name, _ string, write func(io.Writer) error) error {
	i, err := s.row(name)
	if err != nil {
		return err
	}
	b := bytes.NewBuffer(make([]byte, 0, len(s.items[i].Data)))
	if err := write(b); err != nil {
		return err
	}
	s.results[i].Data = b.Bytes()
	return nil
}
