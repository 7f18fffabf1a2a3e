package inventory

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
)

// A rotation leaves alone the objects that a lifecycle rule will delete. They keep their epochs, and fail no pass.

// Expiring is the verdict on a store that has nothing else left behind. The nodes are told storereport.LeftBehind.
const Expiring storereport.Verdict = "expiring"

// An expiry describes the objects of one epoch that the rotation has left to expire.
type expiry struct {
	objects int
	latest  time.Time
}

func (s *share) noteExpiry(epoch uint16, date time.Time) {
	if s.expiries == nil {
		s.expiries = map[uint16]expiry{}
	}
	e := s.expiries[epoch]
	e.objects++
	if date.After(e.latest) {
		e.latest = date
	}
	s.expiries[epoch] = e
}

// expiresIn reports whether the rotation has left objects of an epoch to expire. s may be nil.
func (s *share) expiresIn(epoch int) bool { return s != nil && s.expiries[uint16(epoch)].objects > 0 }

// judgeExpiring changes the verdict if the check has found no more objects in any epoch than the rotation has left
// to expire. A mistake costs only a later alarm, since the store keeps these epochs in either case.
func (s *share) judgeExpiring(o *Outcome) {
	if len(o.Epochs) == 0 || s.failed > 0 {
		return
	}
	dates := map[uint16]int64{}
	for _, epoch := range o.Epochs {
		e := s.expiries[epoch]
		if s.epochs[epoch] > e.objects || !storereport.IsExpiry(e.latest.UnixMilli()) {
			return
		}
		dates[epoch] = e.latest.UnixMilli()
	}
	o.Verdict = Expiring
	o.Expiries = dates
	o.Error = ""
}

// passed reports whether the store needs nobody's attention.
func (o Outcome) passed() bool { return o.Verdict == storereport.Clean || o.Verdict == Expiring }

// reported returns what the nodes are told.
func (o Outcome) reported() storereport.Store {
	if o.Verdict == Expiring {
		o.Verdict = storereport.LeftBehind
	}
	return o.Store
}

// Expiries says, for each store and epoch, until when expiring objects need it.
func (s *Summary) Expiries() (lines []string) {
	for _, o := range s.Stores {
		for _, epoch := range slices.Sorted(maps.Keys(o.Expiries)) {
			date := time.UnixMilli(o.Expiries[epoch]).UTC().Format(time.DateOnly)
			lines = append(lines, fmt.Sprintf("store %q keeps epoch %d until its last object there expires, on %s", o.Name, epoch, date))
		}
	}
	return lines
}
