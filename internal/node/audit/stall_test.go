package audit

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// hangSyncs makes every sync wait until resume is closed.
func hangSyncs(l *Log) (resume chan struct{}) {
	resume = make(chan struct{})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sync = func(*os.File) error { <-resume; return nil }
	return resume
}

func TestSlowSyncIsOnlyLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := make(chan time.Duration, 10)
		l, err := OpenWith(t.TempDir(), "n1", Options{
			Warn:     func(err error) { t.Errorf("got the fault %q, want none", err) },
			SlowSync: func(elapsed time.Duration) { slow <- elapsed },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		defer close(hangSyncs(l))

		// The sync begins after a second.
		for _, want := range []int{0, 1, 1} {
			if err := l.Append(request(1), false); err != nil {
				t.Error(err)
			}
			time.Sleep(stallAfter)
			if err := l.Writable(); err != nil || len(slow) != want {
				t.Errorf("got %v and %d slow syncs, want a writable log and %d", err, len(slow), want)
			}
		}
	})
}

// No line is written while a full file is synced.
func TestSyncThatBlocksWritesIsAStall(t *testing.T) {
	t.Parallel()
	faults := make(chan error, 100)
	l, err := OpenWith(t.TempDir(), "n1", Options{MaxBytes: 1, stallAfter: 100 * time.Millisecond, Warn: func(err error) { faults <- err }})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	resume := hangSyncs(l)

	appended := make(chan error)
	go func() { appended <- l.Append(request(1), false) }()
	for l.Writable() != ErrStalled {
		time.Sleep(time.Millisecond)
	}
	if fault := <-faults; fault != ErrStalled {
		t.Errorf("got the fault %v, want %v", fault, ErrStalled)
	}

	close(resume)
	if err := <-appended; err != nil {
		t.Error(err)
	}
	for l.Writable() != nil {
		time.Sleep(time.Millisecond)
	}
}

// A write that hangs holds the log's lock.
func TestHungWriteHoldsUpNoQuestion(t *testing.T) {
	t.Parallel()
	l := open(t, t.TempDir(), "n1", 0)
	defer l.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stallAfter = time.Millisecond
	for l.Writable() != ErrStalled {
		time.Sleep(time.Millisecond)
	}
	if seq, _ := l.Head(); seq != 1 {
		t.Errorf("the head is line %d", seq)
	}
}
