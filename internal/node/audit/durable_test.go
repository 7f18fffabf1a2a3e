package audit

import (
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// batchLine is the line of a request for 512 objects, about 10 kB.
func batchLine() Line {
	line := request(1)
	line.Objects = slices.Repeat([]string{"0123456789abcdef"}, 512)
	return line
}

// The sync at the end of a file blocks all requests, so the background has written nearly all of it.
// A log that is far from the end of its file is still synced only by the clock.
func TestLittleIsLeftToSyncInFullFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const maxBytes = 4 << 20
		l := open(t, t.TempDir(), "n1", maxBytes)
		defer l.Close()
		var syncedAt []int64 // sizes of the first file
		l.mu.Lock()
		first := l.file
		l.sync = func(f *os.File) error {
			info, err := f.Stat()
			if err == nil && f == first {
				syncedAt = append(syncedAt, info.Size())
			}
			return err
		}
		l.mu.Unlock()
		for l.number == 1 {
			if err := l.Append(batchLine(), false); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		n := len(syncedAt)
		if n < 2 || n > 8 || syncedAt[0] < maxBytes/2 || syncedAt[n-1]-syncedAt[n-2] > 2*minEarlySync {
			t.Errorf("synced at the sizes %v", syncedAt)
		}
	})
}

func TestNoNewFileAfterOverlappingSyncFailed(t *testing.T) {
	l := open(t, t.TempDir(), "n1", 0)
	defer l.Close()
	begun, fail := make(chan struct{}), make(chan struct{})
	var reported atomic.Bool
	l.mu.Lock()
	l.sync = func(*os.File) error {
		if reported.Swap(true) {
			return nil // the kernel reports a lost page once
		}
		close(begun)
		<-fail
		return syscall.EIO
	}
	l.mu.Unlock()
	appended := make(chan error)
	go func() { appended <- l.Append(request(1), true) }()
	<-begun
	l.mu.Lock()
	close(fail)
	if err := l.next("", ""); !errors.Is(err, syscall.EIO) || l.number != 1 {
		t.Errorf("file %d is open: %v", l.number, err)
	}
	l.mu.Unlock()
	<-appended
}

// BenchmarkFileChange reports how long the request that begins a new file blocks the log, when 4,000
// lines of 10 kB arrive in a second. x-sync is that time over the time of a single durable line. Run
// it with -benchtime 9x.
func BenchmarkFileChange(b *testing.B) {
	l, err := Open(b.TempDir(), "n1", 0)
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	line := batchLine()
	timeAppend := func(sync bool) float64 {
		begun := time.Now()
		if err := l.Append(line, sync); err != nil {
			b.Fatal(err)
		}
		return 1000 * time.Since(begun).Seconds()
	}
	var changes, syncs []float64
	for b.Loop() {
		for begun, n := time.Now(), 0; l.size < l.maxBytes; n++ {
			time.Sleep(time.Until(begun.Add(time.Duration(n) * time.Second / 4000)))
			timeAppend(false)
		}
		changes = append(changes, timeAppend(false))
		syncs = append(syncs, timeAppend(true))
	}
	slices.Sort(changes)
	slices.Sort(syncs)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(changes[len(changes)/2], "ms")
	b.ReportMetric(changes[len(changes)/2]/syncs[len(syncs)/2], "x-sync")
}
