package keysets

import (
	"cmp"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/pace"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A replacement takes several steps a second, under Manager.mu. So a step looks at the unfinished
// keysets, and takes the others from a recent search. That search decides nothing: a keyset is examined
// again before its proposal, and Manager.needsAny says when the replacement is over.

// recent holds the result of a search of all keysets.
type recent[T any] struct {
	found   []T
	expires time.Time
}

// get returns the last result, or searches again if pace allows that for so many keysets.
func (r *recent[T]) get(keysets int, search func() []T) []T {
	if !time.Now().Before(r.expires) {
		r.found = search()
		r.expires = time.Now().Add(pace.Pause(keysets))
	}
	return r.found
}

// swapping returns the swap's running attempts.
func (tb *table) swapping(order admin.SwapOrder) (running []keygen.ID) {
	for _, keyset := range tb.unfinishedKeysets() {
		for id, c := range tb.byKeyset[keyset] {
			if a := c.attempt; a.Phase() < keygen.Complete && isSwap(a.Terms(), a.Base(), order) {
				running = append(running, id)
			}
		}
	}
	return running
}

// isDue reports whether a keyset has yet to begin an attempt of the swap. A leftover keyset needs none.
func isDue(v lifecycle.View, order admin.SwapOrder) bool {
	if v.Newest == nil || v.Newest.Phase != keygen.Complete || len(pairsIn(v.Newest.Terms, order)) == 0 || v.Leftover() {
		return false
	}
	return !slices.ContainsFunc(v.Attempts, func(a *lifecycle.Attempt) bool { return a.Phase < keygen.Complete && isSwap(a.Terms, a.Base, order) })
}

// allDue returns the newest certificates of the keysets that are due, by name.
func (tb *table) allDue(order admin.SwapOrder) (due []*protocol.Certificate) {
	for v := range tb.views {
		if isDue(v, order) {
			due = append(due, v.Newest.Cert)
		}
	}
	slices.SortFunc(due, func(a, b *protocol.Certificate) int { return cmp.Compare(a.Name, b.Name) })
	return due
}

func (s *Swapper) recentlyDue() []*protocol.Certificate {
	return s.due.get(len(s.m.table.byKeyset), func() []*protocol.Certificate { return s.m.table.allDue(s.order) })
}

// nextDue returns the newest certificates of as many due keysets as the window has room for.
func (s *Swapper) nextDue() (due []*protocol.Certificate) {
	window := min(max(minSwapWindow, len(s.m.table.byKeyset)/5), maxSwapWindow)
	room := window - len(s.m.table.swapping(s.order))
	for _, candidate := range s.recentlyDue() {
		if len(due) >= room {
			break
		}
		if v := s.m.table.view(candidate.Keyset); isDue(v, s.order) {
			due = append(due, v.Newest.Cert)
		}
	}
	return due
}

// keysetsLeft returns the names of keysets that recently needed a leaver. It returns none exactly if
// none needs one now.
func (s *Swapper) keysetsLeft() []string {
	if !s.m.needsAny(s.order.Leavers()) {
		return nil
	}
	return s.left.get(len(s.m.table.byKeyset), func() []string { return s.dependents(s.order.Leavers()) })
}
