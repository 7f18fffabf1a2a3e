package archives

import (
	"slices"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/protocol"
)

// resized reports whether n, t or the index of a remaining member has changed since an epoch, which
// recall.SameSharing refuses. It looks at every member's index, so that all of them give the same advice.
func resized(old, now *admin.KeysetInfo) bool {
	moved := func(member string) bool {
		index := slices.Index(now.Members, member)
		return index >= 0 && index != slices.Index(old.Members, member)
	}
	return old.N != now.N || old.T != now.T || slices.ContainsFunc(old.Members, moved)
}

// markResized sets Resized in the erased epochs of a snapshot, which it returns.
func markResized(list []keysets.Status) []keysets.Status {
	newest := map[protocol.KeysetID]*admin.KeysetInfo{}
	for i := range list {
		if list[i].Newest {
			newest[list[i].Keyset] = &list[i].KeysetInfo
		}
	}

	for i := range list {
		k := &list[i]
		if now := newest[k.Keyset]; now != nil && k.Erased() {
			k.Resized = resized(&k.KeysetInfo, now)
		}
	}
	return list
}

// isResized is markResized for one erased epoch of the keyset with this name.
func (b *Backups) isResized(name string, keyset protocol.KeysetID, epoch uint16) bool {
	list := markResized(b.keysets.SelectNamed(map[string]bool{name: true}))
	return slices.ContainsFunc(list, func(k keysets.Status) bool { return k.Keyset == keyset && k.Epoch == epoch && k.Resized })
}
