package doctor

import (
	"slices"
	"time"

	"github.com/tae/tae/internal/cli/diagnosis"
	"github.com/tae/tae/internal/node/admin"
)

// Any one operator can cancel a destruction or a deletion. So each running wait has a finding with its end, and
// with the command that cancels it, even if nothing is wrong.

// ownWait reports a wait of this node that needs no operator.
func (r *Report) ownWait(k *admin.KeysetInfo, what string, d *admin.Destruction) {
	members := ""
	if k.Waits != nil {
		members = "; " + k.Waits.String()
	}
	r.keyset(k.Name).fault("own wait", k.Deletion != nil, d.State).naming(members).inform("%s %v%s", what, d, members)
	r.offerCancellation(k, d.Due)
}

// othersWait reports the waits of other members, unless suspensions does.
func (r *Report) othersWait(k *admin.KeysetInfo) {
	if !k.OrderedElsewhere() {
		return
	}
	isSuspended := func(s diagnosis.Suspension) bool { return s.Keyset == k.Name }
	if k.Waits.Deletion && slices.ContainsFunc(r.suspended, isSuspended) {
		return
	}
	r.keyset(k.Name).fault("others' wait", k.Waits.Deletion).naming(k.Waits.String()).inform("%s", k.OthersOrder())
	r.offerCancellation(k, k.Waits.Earliest)
}

// othersDeletions returns, by name, the newest epochs of the keysets whose deletion only other members await.
func othersDeletions(epochs []admin.KeysetInfo) map[string]*admin.KeysetInfo {
	found := map[string]*admin.KeysetInfo{}
	for i := range epochs {
		if k := &epochs[i]; k.OrderedElsewhere() && k.Waits.Deletion {
			found[k.Name] = k
		}
	}
	return found
}

// othersDeletion reports a keyset that is suspended since other members await its deletion.
func (r *Report) othersDeletion(k *admin.KeysetInfo, s diagnosis.Suspension) {
	check := r.keyset(k.Name).fault("others' deletion", s.Loss, r.willFollow(k.Name)).naming(k.Waits.String())
	if r.willFollow(k.Name) {
		check.inform("%s, and this node will follow them", k.OthersOrder())
		r.offerCancellation(k, k.Waits.Earliest)
		return
	}
	check.warn("ask their operators whether that is intended", "%s, but this node still serves it%s", k.OthersOrder(), lossTexts[s.Loss])
	r.offerCancellation(k, k.Waits.Earliest)
	r.offerHere(admin.GivesUp, "or, to delete it here too", "keyset", "delete", k.Name, "--after", r.site.wait())
}

// offerCancellation marks the last finding as that of a wait that ends at due.
func (r *Report) offerCancellation(k *admin.KeysetInfo, due time.Time) {
	r.last().Due = due
	r.offerHere(admin.Undoes, "to keep the keys", k.CancelArgs()...)
}
