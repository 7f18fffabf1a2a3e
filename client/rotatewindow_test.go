package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// A sharedStore is a ConcurrentStore that an application writes to.
type sharedStore struct {
	client.Store
	concurrency   int
	beforeReplace func()
}

func (s sharedStore) Concurrency() int { return s.concurrency }

func (s sharedStore) Replace(ctx context.Context, name, version string, write func(io.Writer) error) error {
	s.beforeReplace()
	return s.Store.Replace(ctx, name, version, write)
}

type batchStore struct {
	sharedStore
	batches *atomic.Int64
}

func (s batchStore) Scan(ctx context.Context, after string, yield func(client.Entry) bool) error {
	return s.List(ctx, after, func(name string) bool {
		r, version, err := s.Open(ctx, name)
		e := client.Entry{Name: name, Version: version, Err: err}
		if err == nil {
			e.Data, e.Err = io.ReadAll(r)
		}
		return yield(e)
	})
}

func (s batchStore) ReplaceBatch(ctx context.Context, entries []client.Entry) (errs []error) {
	s.batches.Add(1)
	for _, e := range entries {
		errs = append(errs, s.Replace(ctx, e.Name, e.Version, func(w io.Writer) error {
			_, err := w.Write(e.Data)
			return err
		}))
	}
	return errs
}

// An application overwrites the first row with another object of the old epoch.
func TestRotateSharedStores(t *testing.T) {
	const rows = 150
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	items := make([]client.Item, rows+1)
	for i := range items {
		items[i].Data = fmt.Appendf(nil, "%03d", i)
	}
	objects, err := d.client().EncryptBatch(t.Context(), items)
	if err != nil {
		t.Fatal(err)
	}
	d.next()
	for _, c := range []struct {
		concurrency int
		batches     int64 // two windows and the changed row
		reencrypt   *client.Reencryption
	}{{1, 0, nil}, {4, 0, nil}, {1, 3, nil}, {4, 3, nil}, {4, 3, &client.Reencryption{}}} {
		var table client.MemoryStore
		var want []string
		for i := range rows {
			table.Put(string(items[i].Data), objects[i].Data)
			want = append(want, fmt.Sprintf("%03d moved 1>2", i))
		}
		shared, batches := sharedStore{&table, c.concurrency, sync.OnceFunc(func() { table.Put("000", objects[rows].Data) })}, new(atomic.Int64)
		var s client.Store = shared
		if c.batches > 0 {
			s = batchStore{shared, batches}
		}
		k := d.client()
		mustRotate(t, k, s, client.RotateOptions{Reencrypt: c.reencrypt}, want...)
		if batches.Load() != c.batches {
			t.Errorf("%+v: %d batches", c, batches.Load())
		}
		for name, want := range map[string]string{"000": "150", "001": "001", "149": "149"} {
			mustRotate(t, k, storeOf(string(table.Get(name))), client.RotateOptions{}, "o current 2>2")
			if plain, err := k.Decrypt(t.Context(), table.Get(name), nil); err != nil || string(plain) != want {
				t.Errorf("%+v: row %s is %q, %v", c, name, plain, err)
			}
		}
	}
}

func TestRotateBoundsConcurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		object, table := d.outdated(), new(client.MemoryStore)
		for i := range 12 {
			table.Put(fmt.Sprint(i), object)
		}
		begun := time.Now()
		_, err := rotateAll(t, d.client(), sharedStore{table, 4, func() { time.Sleep(time.Hour) }}, client.RotateOptions{})
		if rounds := time.Since(begun) / time.Hour; err != nil || rounds != 3 {
			t.Errorf("12 writes took %d rounds, %v", rounds, err)
		}
	})
}

// An endlessTable yields one cell over and over, and counts how often.
type endlessTable struct {
	client.BatchStore
	cell []byte
	read int
}

func (s *endlessTable) Scan(_ context.Context, _ string, yield func(client.Entry) bool) error {
	for s.read = 1; yield(client.Entry{Name: fmt.Sprint(s.read), Data: s.cell}); s.read++ {
	}
	return nil
}

func TestRotateHoldsFewLargeCells(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	table := &endlessTable{cell: append(d.outdated(), make([]byte, 1_900_000)...)}
	next, stop := iter.Pull2(d.client().Rotate(t.Context(), table, client.RotateOptions{DryRun: true}))
	defer stop()
	if _, err, _ := next(); err != nil || table.read != 2 {
		t.Errorf("read %d cells before the first result, want 2: %v", table.read, err)
	}
}

func TestRotateThreeOfFour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 4, 3)
		s := struct{ client.Store }{storeOf(string(d.outdated()))} // keeps no old objects
		all := client.RotateOptions{MinResponses: 4}
		refused := func(o client.RotateOptions, want error) {
			t.Helper()
			if list, err := rotateAll(t, d.client(), s, o); err != nil || !errors.Is(list[0].Err, want) {
				t.Errorf("%+v, %v; want %v", list, err, want)
			}
		}
		refused(client.RotateOptions{}, client.ErrFewNodes)
		mustRotate(t, d.client(), s, all, "o moved 1>2")
		d.next()
		d.set(func() { d.down[4] = true })
		refused(all, client.ErrFewAnswers)
		d.set(func() {
			d.down[4] = false
			d.lie = func(node int, answer []byte) []byte {
				if node == 1 {
					answer[len(answer)-1] ^= 1
				}
				return answer
			}
		})
		refused(all, client.ErrDispute)
	})
}

func copiesOf(object []byte, count int) *client.MemoryStore {
	s := new(client.MemoryStore)
	for i := range count {
		s.Put(fmt.Sprint(i), object)
	}
	return s
}

func TestRotateRateHasNoBursts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		perSecond, stall := map[int64]int{}, sync.OnceFunc(func() { time.Sleep(time.Minute + time.Millisecond) })
		s := sharedStore{copiesOf(d.outdated(), 20), 1, func() { perSecond[time.Now().Unix()]++; stall() }}
		list, err := rotateAll(t, d.client(), s, client.RotateOptions{Rate: 3})
		if err != nil || len(list) != 20 || slices.Max(slices.Collect(maps.Values(perSecond))) != 3 {
			t.Errorf("%d objects, %v; writes per second: %v", len(list), err, perSecond)
		}
	})
}
