package retire

import (
	"maps"
	"slices"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
)

// Objects that a lifecycle rule will delete keep their epoch, like any that are left behind. This file only keeps
// that from raising an alert. No destruction depends on it.

// expiriesAfter adds the dates of the epochs that only expiring objects need. An earlier date stays, since one that
// moves would silence the alerts for good.
func (inv inventory) expiriesAfter(p pass) map[uint16]int64 {
	latest := map[uint16]int64{}
	for _, s := range p.Stores {
		for epoch, date := range s.Expiries {
			latest[epoch] = max(latest[epoch], date)
		}
	}
	maps.DeleteFunc(latest, func(epoch uint16, _ int64) bool {
		undated := func(s storereport.Store) bool { return s.MayNeed(epoch) && s.Expiries[epoch] == 0 }
		return epoch >= p.Epoch || slices.ContainsFunc(p.Stores, undated)
	})
	if len(latest) == 0 || p.trial {
		return inv.Expiries
	}

	maps.Copy(latest, inv.Expiries)
	return latest
}

// expires reports whether the store needs an epoch only for objects that a lifecycle rule will delete.
func (s *remembered) expires(epoch uint16) bool {
	return slices.Contains(s.Expiring, epoch) && s.unseenDoubt(epoch) == ""
}

// expiry returns when the last expiring object of an epoch is due to be deleted, if a reporter has said so.
func (e evidence) expiry(epoch uint16) (date time.Time, known bool) {
	var latest int64
	for _, inv := range e.Inventories {
		latest = max(latest, inv.Expiries[epoch])
	}
	return time.UnixMilli(latest).UTC(), latest != 0
}

// onlyExpiring reports whether some stores keep an epoch for expiring objects, and none for another reason.
func (e evidence) onlyExpiring(epoch uint16) bool {
	expires := func(s remembered) bool { return s.expires(epoch) }
	other := func(s remembered) bool { return !s.expires(epoch) && s.doubt(epoch) != "" }
	return slices.ContainsFunc(e.Stores, expires) && !slices.ContainsFunc(e.Stores, other)
}

// expiresIn reports whether the store that an obstacle names needs an epoch only for expiring objects.
func (e evidence) expiresIn(o obstacle, epoch uint16) bool {
	return slices.ContainsFunc(e.Stores, func(s remembered) bool {
		return s.Reporter == o.Reporter && s.Name == o.Store && s.expires(epoch)
	})
}

// annotateExpiry shows a retired epoch as draining while its objects expire. An epoch that a former member had
// never drains, since somebody must decide whether it may live that long.
func (k *Keeper) annotateExpiry(s *keysets.Status) {
	e := k.evidence.of(s.Keyset)
	date, known := e.expiry(s.Epoch)
	if !known || s.FormerMemberHad {
		return
	}
	left := date.Sub(k.now().wall)
	s.ExpirySeconds = left.Seconds()

	pending := s.Destruction != nil && s.Destruction.State == admin.DestructionPending
	if pending && left > -admin.ExpiryGrace && e.onlyExpiring(s.Epoch) {
		reason := "its last objects expire on " + date.Format(time.DateOnly)
		s.Destruction = &admin.Destruction{State: admin.DestructionDraining, Reason: reason, Unattended: true}
	}
}
