package retire

import (
	"cmp"
	"slices"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// Need returns what this node's remembered stores and alarms say against giving up an epoch, which may
// already be destroyed. It may be called under any lock.
func (k *Keeper) Need(keyset protocol.KeysetID, epoch uint16) admin.Need {
	e := k.evidence.of(keyset)
	var need admin.Need
	for _, o := range e.obstacles(epoch) {
		if !o.Stop && len(need.Doubted) < storereport.MaxRemarks {
			need.Doubt = cmp.Or(need.Doubt, o.Reason)
			need.Doubted = append(need.Doubted, admin.StoreName{Name: o.Store, Reporter: o.Reporter})
		}
	}
	for _, s := range e.Stores {
		if slices.Contains(s.Contains, epoch) {
			need.FoundIn = append(need.FoundIn, s.storeName())
		}
	}
	for _, a := range e.Alarms { // a store outside the inventory shows only by a read
		if a.unanswered() && a.Epoch == epoch {
			need.Doubt = cmp.Or(need.Doubt, a.String())
			need.ReadBy = a.Client
		}
	}
	if !need.Stands() {
		return need
	}
	var reporters []string
	for _, s := range slices.Concat(need.FoundIn, need.Doubted) {
		reporters = append(reporters, s.Reporter)
	}
	if need.ReadBy != "" { // any of them may get that client's store
		reporters = append(reporters, k.reporters(keyset)...)
	}
	need.Inventories = map[string]string{}
	for _, name := range reporters {
		need.Inventories[name] = e.Inventories[name].file()
	}
	delete(need.Inventories, "") // a damaged record has no reporter
	return need
}

// Wanted returns, sorted, the old epochs that a store contains or whose refused read awaits Resume.
func (k *Keeper) Wanted(keyset protocol.KeysetID) (epochs []uint16) {
	e := k.evidence.of(keyset)
	for _, s := range e.Stores {
		epochs = append(epochs, s.Contains...)
	}
	for _, a := range e.Alarms {
		if a.unanswered() {
			epochs = append(epochs, a.Epoch)
		}
	}
	return sortedSet(epochs)
}

// NotGivenUp returns the stores that contain an epoch, except those whose loss was acknowledged.
func (k *Keeper) NotGivenUp(keyset protocol.KeysetID, epoch uint16) (stores []admin.StoreName) {
	for _, s := range k.evidence.of(keyset).Stores {
		if slices.Contains(s.Contains, epoch) && !slices.Contains(s.GivenUp, epoch) {
			stores = append(stores, s.storeName())
		}
	}
	return stores
}

// giveUp records that the operator accepts these losses.
func (k *Keeper) giveUp(keyset protocol.KeysetID, losses []admin.Loss) error {
	k.evidence.change(keyset, func(e *evidence) {
		for _, loss := range losses {
			for i, s := range e.Stores {
				if s.storeName() == loss.Store && slices.Contains(s.Contains, loss.Epoch) {
					e.Stores[i].GivenUp = sortedSet(slices.Concat(s.GivenUp, []uint16{loss.Epoch}))
				}
			}
		}
	})
	return k.evidence.store(keyset)
}

func (s *remembered) storeName() admin.StoreName {
	return admin.StoreName{Name: s.Name, Reporter: s.Reporter}
}
