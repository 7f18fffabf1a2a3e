package audit

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// mendEvery is the time between two attempts to make the record durable again after a
// failure.
const mendEvery = time.Second

// minEarlySync is the least number of bytes that is worth a sync before its time.
const minEarlySync = 64 << 10

var errSuspect = errors.New("audit: cannot sync the log to disk; retrying")

// durable waits until the record is durable up to line seq. While one caller waits for
// the disk, others can append lines; those that wait for durable meanwhile share the next
// sync.
func (l *Log) durable(seq uint64) error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.Lock()
	if err := l.mend(); err != nil || l.synced >= seq {
		l.mu.Unlock()
		return err
	}
	f, last, syncFile := l.file, l.seq, l.sync
	running := sync.OnceValue(func() error { return syncFile(f) })
	l.running = running
	l.mu.Unlock()

	slow := time.AfterFunc(stallAfter, func() { l.slowSync(stallAfter) })
	err := running()
	slow.Stop()

	l.mu.Lock()
	defer l.mu.Unlock()
	l.running = nil
	if l.synced >= seq { // the file was full meanwhile; next has made it durable
		return nil
	}
	return l.noteSync(last, err)
}

// syncEarly wakes the syncer when more bytes wait for it than the file has room left. A full file
// must be durable before the next one begins, or a power cut could leave a gap in the chain. That
// last sync blocks every request, so little must be left for it. The caller holds mu.
func (l *Log) syncEarly() {
	if l.size-l.flushed < max(l.maxBytes-l.size, minEarlySync) {
		return
	}
	select {
	case l.hurry <- struct{}{}:
	default:
	}
}

// noteSync records the result of a sync that covered all lines up to last. The caller
// holds mu.
func (l *Log) noteSync(last uint64, err error) error {
	if err != nil {
		l.suspect = true
		return fmt.Errorf("audit: %w", err)
	}
	l.synced = max(l.synced, last)
	return nil
}

// mend makes the record durable again after a sync has failed. Another sync is not
// enough. A kernel may mark pages that it could not write as clean, report success for
// the next sync, and lose them (Rebello et al., "Can Applications Recover from fsync
// Failures?", USENIX ATC 2020). So mend writes the content of the file once more, and
// compares it with what is known of it.
//
// Until this has succeeded, nothing is appended and no receipt is given. If the disk lost
// lines for which the node has given a receipt, an honest node would look like one that
// has rewritten its record. The caller holds mu.
func (l *Log) mend() error {
	if !l.suspect {
		return nil
	}
	if time.Since(l.mended) < mendEvery {
		return errSuspect
	}
	l.mended = time.Now()
	name := fileName(l.dir, l.number)
	if err := writeAgain(name, l.sync); err != nil {
		return fmt.Errorf("audit: %w", err)
	}
	if l.size > 0 {
		if p, err := readFile(name, "", nil); err != nil || p.head != l.prev {
			l.broken = fmt.Errorf("audit: %s does not contain what was written to it: %w", name, errors.Join(err, errSuspect))
			return l.broken
		}
	}
	l.suspect, l.synced = false, l.seq
	return nil
}

// writeAgain writes the content of a file over itself, and makes the file and its name
// durable. A crash meanwhile does not change the file.
func writeAgain(name string, sync func(*os.File) error) error {
	f, err := os.OpenFile(name, os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	buf := make([]byte, 1<<20)
	for at := int64(0); ; {
		n, err := f.ReadAt(buf, at)
		if n > 0 {
			if _, err := f.WriteAt(buf[:n], at); err != nil {
				return err
			}
			at += int64(n)
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
	}
	return sync(f)
}
