package shipping

import (
	"cmp"
	"io/fs"
	"os"
	"sync"
	"time"
)

// A Monitor reads the Status of a running node's log. The sign that shipping is set up lies on the log's disk,
// so a Monitor remembers it, or the alert on unshipped entries would go with that disk. It is safe for concurrent use.
type Monitor struct {
	dir string

	mu      sync.Mutex
	shipped fs.FileInfo // the directory, if shipping was last seen to be set up in it
	since   time.Time   // from when its entries may be unshipped
}

// NewMonitor returns a Monitor of the log in dir.
func NewMonitor(dir string) *Monitor {
	m := &Monitor{dir: dir}
	m.Status() // the disk may go before the first call
	return m
}

// Status is ReadStatus, except that shipping ends only if the same directory no longer has it set up.
func (m *Monitor) Status() Status {
	s, readErr := ReadStatus(m.dir) // with an error nothing counts as shipped, and doctor says why
	dir, statErr := os.Stat(m.dir)

	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case s.SetUp && statErr == nil:
		m.shipped = dir
		m.since = cmp.Or(s.Unshipped, time.Now())
	case m.shipped == nil:
	case readErr == nil && statErr == nil && os.SameFile(dir, m.shipped):
		m.shipped = nil
	default:
		s.SetUp = true
		s.Unshipped = m.since
	}
	return s
}
