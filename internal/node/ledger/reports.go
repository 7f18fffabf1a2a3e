package ledger

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// vouchedCount returns the count that a node takes, given what each other member reports for one
// object and client. It is the t-th highest, since of t members one is honest: a higher one could be
// made up, and would block the object. A member without a report counts as zero.
func vouchedCount(reported []uint32, t int) uint32 {
	if len(reported) < t {
		return 0
	}
	ascending := slices.Sorted(slices.Values(reported))
	return ascending[len(ascending)-t]
}

// ledgerReport bounds the counts of one member that a node holds in all its open Reports. A faulty
// member could otherwise fill the memory, or keep the node busy for ever.
const ledgerReport = 1 << 20

var (
	errLedger = errors.New("cannot store decryption counts")
	// ErrTooManyCounts reports a member that exceeds the limit on reported counts.
	ErrTooManyCounts = fmt.Errorf("it reported more than %d decryption counts; the rest were ignored", ledgerReport)
)

// Reports compares the counts that the other members of a keyset report, and raises the ledger's
// to what t of them vouch for. Safe for concurrent use.
type Reports struct {
	ledger    *Ledger
	keyset    protocol.KeysetID
	threshold int

	mu       sync.Mutex
	byMember map[int]map[reading]uint32 // by place; nil after Close
}

// A reading is what a count is about, within a keyset.
type reading struct {
	first  protocol.Identity
	client protocol.ClientKey
}

// NewReports returns an empty comparison, which the caller must close.
func (l *Ledger) NewReports(cert *protocol.Certificate) *Reports {
	return &Reports{ledger: l, keyset: cert.Keyset, threshold: cert.T, byMember: map[int]map[reading]uint32{}}
}

// Close forgets the reports, and ends every Fetch at its next page.
func (r *Reports) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for place, counts := range r.byMember {
		r.ledger.held.release(place, len(counts))
	}
	r.byMember = nil
}

// Fetch adds the report of one member, who counts once however often it is asked. The pages that
// came before an error stay.
func (r *Reports) Fetch(ctx context.Context, t peer.Transport, place int) error {
	var after []byte
	for {
		body, err := peer.Ask(ctx, t, place, countsRequest(r.keyset, after))
		if err != nil {
			return err
		}
		page, err := readCounts(body, r.keyset, after)
		if err != nil {
			return err
		}

		vouched, err := r.add(place, page)
		if errors.Is(err, errClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := r.ledger.merge(vouched); err != nil {
			return fmt.Errorf("%w: %w", errLedger, err)
		}

		// Only the last page is short. A faulty member could otherwise stall a repair for months,
		// with one count a page.
		if len(page) < ledgerPage {
			return nil
		}
		after = page[len(page)-1].place()
	}
}

var errClosed = errors.New("the comparison has ended")

// add notes a page of one member, and returns its entries with the counts that are vouched for now.
func (r *Reports) add(place int, page []entry) (vouched []entry, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byMember == nil {
		return nil, errClosed
	}
	if r.byMember[place] == nil {
		r.byMember[place] = map[reading]uint32{}
	}

	theirs, added := r.byMember[place], 0
	for _, e := range page {
		if _, known := theirs[e.reading()]; !known {
			added++
		}
	}
	if !r.ledger.held.reserve(place, added) {
		return nil, ErrTooManyCounts
	}

	var reported []uint32
	for _, e := range page {
		theirs[e.reading()] = e.count
		reported = reported[:0]
		for _, counts := range r.byMember {
			reported = append(reported, counts[e.reading()])
		}
		e.count = vouchedCount(reported, r.threshold)
		vouched = append(vouched, e)
	}
	return vouched, nil
}

func (e *entry) reading() reading { return reading{e.object.first, e.client} }

// heldCounts enforces ledgerReport. Safe for concurrent use.
type heldCounts struct {
	mu      sync.Mutex
	byPlace map[int]int
}

func (h *heldCounts) reserve(place, counts int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byPlace[place]+counts > ledgerReport {
		return false
	}
	if h.byPlace == nil {
		h.byPlace = map[int]int{}
	}
	h.byPlace[place] += counts
	return true
}

func (h *heldCounts) release(place, counts int) { h.reserve(place, -counts) }
