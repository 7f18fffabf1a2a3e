package knownkeysets

import (
	"maps"
	"slices"
	"time"

	"github.com/tae/tae/protocol"
)

// Every write replaces the whole file, so a write for each new keyset would cost the square of their number. A file
// of more than manyRecords therefore gets further names at most once in an interval that grows with it.
const (
	manyRecords       = 100
	intervalPerRecord = time.Millisecond
)

// A backlog has the first records of names that await the next write. The store's mu guards it.
type backlog struct {
	report    func(error) // nil: no record waits
	certs     map[string]*protocol.Certificate
	timer     *time.Timer // nil without certs
	lastWrite time.Time
}

// take empties the backlog.
func (b *backlog) take() []*protocol.Certificate {
	if b.timer == nil {
		return nil
	}
	b.timer.Stop()
	certs := slices.Collect(maps.Values(b.certs))
	b.certs = nil
	b.timer = nil
	return certs
}

// AllowBacklog lets Remember return before it has written a record that mayWait. The caller must then call
// EndBacklog before it exits. report gets the errors of the later writes, and must not call the store.
func (s *Store) AllowBacklog(report func(error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backlog.report = report
}

// EndBacklog writes the records that wait. From then on, Remember writes at once.
func (s *Store) EndBacklog() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writeBacklog()
	s.backlog.report = nil
}

// writeBacklog writes the records that wait, if there are any. The caller holds mu.
func (s *Store) writeBacklog() {
	if len(s.backlog.certs) == 0 {
		return
	}
	if err := s.store(nil); err != nil {
		s.backlog.report(err)
	}
}

// postpone adds certs to the backlog, and reports whether it did: all of them may wait, and no write is due.
// The caller holds mu.
func (s *Store) postpone(certs []*protocol.Certificate) bool {
	b := &s.backlog
	records, err := s.current()
	if err != nil || b.report == nil || len(records) <= manyRecords {
		return false
	}
	wait := time.Duration(len(records))*intervalPerRecord - time.Since(b.lastWrite)
	if wait <= 0 {
		return false
	}

	further := map[string]*protocol.Certificate{}
	for _, cert := range certs {
		if r, known, _ := s.lookup(cert.Name); known && r.describes(cert) { // it is in the file or the backlog already
			continue
		}
		twin := further[cert.Name]
		if !s.mayWait(cert, records) || twin != nil && !recordOf(twin).describes(cert) {
			return false
		}
		further[cert.Name] = cert
	}
	if len(further) == 0 {
		return true
	}

	if b.timer == nil {
		b.certs = map[string]*protocol.Certificate{}
		b.timer = time.AfterFunc(wait, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.writeBacklog()
		})
	}
	maps.Copy(b.certs, further)
	return true
}

// mayWait reports whether a crash may lose the record of cert. It must be the first of its name, and the file must
// have another with the same members and threshold. That one then keeps former nodes from changing the node list,
// as this one would (docs/spec/membership.md). The caller holds mu.
func (s *Store) mayWait(cert *protocol.Certificate, records map[string]record) bool {
	if _, known := records[cert.Name]; known || s.backlog.certs[cert.Name] != nil {
		return false
	}
	for name, r := range records {
		if r.t == cert.T && slices.Equal(r.members, cert.Members) && !s.isDiscarded(name, r) {
			return true
		}
	}
	return false
}
