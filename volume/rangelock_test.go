package volume

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
)

func TestClaimsConflict(t *testing.T) {
	for _, test := range []struct {
		a, b claim
		want bool
	}{
		{claim{start: 0, end: 2}, claim{start: 0, end: 2}, false},
		{claim{start: 0, end: 2, writes: true}, claim{start: 1, end: 3}, true},
		{claim{start: 0, end: 9, writes: true}, claim{start: 4, end: 5, writes: true}, true},
		{claim{start: 0, end: 2, writes: true}, claim{start: 2, end: 4, writes: true}, false},
	} {
		if test.a.conflictsWith(&test.b) != test.want || test.b.conflictsWith(&test.a) != test.want {
			t.Errorf("%+v and %+v: want a conflict: %v", test.a, test.b, test.want)
		}
	}
}

func TestLaterReaderDoesNotOvertakeAWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l rangeLock
		first := l.lock(claim{end: 1})
		var order []bool // guarded by l
		for _, writes := range []bool{true, false} {
			go func() {
				held := l.lock(claim{end: 1, writes: writes})
				order = append(order, writes)
				l.unlock(held)
			}()
			synctest.Wait()
		}
		if len(order) > 0 {
			t.Error("a claim was granted beside the first reader")
		}

		l.unlock(first)
		synctest.Wait()
		if !slices.Equal(order, []bool{true, false}) || len(l.claims) > 0 {
			t.Errorf("got the order %v and %d claims, want the writer first and none", order, len(l.claims))
		}
	})
}

// Claims arrive and leave at random. A claim must be granted exactly if no earlier one conflicts.
func TestClaimsAreGrantedInOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	granted := func(c claim) bool {
		select {
		case <-c.granted:
			return true
		default:
			return c.granted == nil
		}
	}

	var l rangeLock
	var queue []claim
	for step := range 5000 {
		if i := rng.IntN(20); i >= len(queue) {
			start := rng.Int64N(16)
			queue = append(queue, l.enqueue(claim{start: start, end: start + 1 + rng.Int64N(4), writes: rng.IntN(2) == 0}))
		} else if granted(queue[i]) {
			l.unlock(queue[i].ticket)
			queue = slices.Delete(queue, i, i+1)
		}

		for i, c := range queue {
			blocked := slices.ContainsFunc(queue[:i], func(earlier claim) bool { return c.conflictsWith(&earlier) })
			if granted(c) == blocked {
				t.Fatalf("step %d: claim %d of %+v is granted: %v", step, i, queue, granted(c))
			}
		}
	}
}

// slowStorage makes one kind of call wait until its channel is closed.
type slowStorage struct {
	storage
	punches, syncs chan struct{}
}

func (s slowStorage) punch(offset, length int64) error {
	if s.punches != nil {
		<-s.punches
	}
	return s.storage.punch(offset, length)
}

func (s slowStorage) Sync() error {
	if s.syncs != nil {
		<-s.syncs
	}
	return s.storage.Sync()
}

// ends starts a call, and reports whether it has returned once all goroutines are blocked.
func ends(t *testing.T, call func() error) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := call(); err != nil {
			t.Error(err)
		}
	}()
	synctest.Wait()

	select {
	case <-done:
		return true
	default:
		return false
	}
}

func TestTrimLocksOnlyItsRange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const start, end = pageSize, 64<<20 + pageSize
		v, _ := fileVolume(t, CreateOptions{Size: 2 * end, Sparse: true})
		slow := slowStorage{storage: v.storage, punches: make(chan struct{})}
		v.storage = slow
		if ends(t, func() error { return v.Trim(start, end-start) }) {
			t.Fatal("the trim did not reach the storage")
		}

		for offset, outside := range map[int64]bool{start - 1: true, start: false, end - 1: false, end: true} {
			for name, call := range map[string]func([]byte, int64) (int, error){"read": v.ReadAt, "write": v.WriteAt} {
				ended := ends(t, func() error {
					_, err := call([]byte{1}, offset)
					return err
				})
				if ended != outside {
					t.Errorf("a %s at %d has ended during the trim: %v, want %v", name, offset, ended, outside)
				}
			}
		}
		close(slow.punches)
		synctest.Wait()
	})
}

func TestTrimDoesNotWaitForASync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, _ := fileVolume(t, CreateOptions{Size: 4 * pageSize, Sparse: true})
		slow := slowStorage{storage: v.storage, syncs: make(chan struct{})}
		v.storage = slow
		defer close(slow.syncs)
		if ends(t, v.Sync) {
			t.Fatal("the sync did not reach the storage")
		}

		for _, call := range []func(offset, length int64) error{v.Trim, v.Zero} {
			if !ends(t, func() error { return call(1, 3*pageSize) }) {
				t.Error("a call waits for the sync")
			}
		}
	})
}
