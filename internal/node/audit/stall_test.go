package audit

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		warnings := make(chan error, 10)
		l, err := OpenWith(t.TempDir(), "n1", Options{Warn: func(err error) { warnings <- err }})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		resume := make(chan struct{})
		l.mu.Lock()
		l.sync = func(*os.File) error { <-resume; return nil }
		l.mu.Unlock()
		if err := l.Append(request(1), false); err != nil {
			t.Error(err)
		}
		time.Sleep(stallAfter)
		if err := l.Writable(); err != nil || len(warnings) > 0 {
			t.Errorf("a slow disk: %v, and %d warnings", err, len(warnings))
		}
		time.Sleep(time.Hour)
		if err := l.Writable(); err != ErrStalled || len(warnings) != 1 {
			t.Errorf("a stalled disk: %v, and %d warnings", err, len(warnings))
		}
		close(resume)
		synctest.Wait()
		if err := l.Writable(); err != nil {
			t.Errorf("after the stall: %v", err)
		}
	})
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
