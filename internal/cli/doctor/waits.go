package doctor

import (
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cli/diagnosis"
	"github.com/tae/tae/internal/node/admin"
)

// Any one operator can cancel a destruction or a deletion. So each running wait has a finding with its end, and
// with the command that cancels it, even if nothing is wrong.

const keepAdvice = "to keep the keys"

// ownWait reports a wait of this node that needs no operator.
func (r *Report) ownWait(k *admin.KeysetInfo, what string, d *admin.Destruction) {
	members := ""
	if k.Waits != nil {
		members = "; " + k.Waits.String()
	}
	r.keyset(k.Name).fault("own wait", k.Deletion != nil, d.State).naming(members).inform("%s %v%s%s", what, d, k.SoonerElsewhere(), members)
	r.offerCancellation(k, k.Deadline())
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

// othersDeletions returns, by name, the newest epochs of the keysets whose deletion some member awaits.
func othersDeletions(epochs []admin.KeysetInfo) map[string]*admin.KeysetInfo {
	found := map[string]*admin.KeysetInfo{}
	for i := range epochs {
		if k := &epochs[i]; k.Waits != nil && k.Waits.Deletion {
			found[k.Name] = k
		}
	}
	return found
}

// othersDeletion reports a keyset that is suspended since other members await its deletion.
func (r *Report) othersDeletion(k *admin.KeysetInfo, s diagnosis.Suspension) {
	if cancellers := k.Cancellers(r.site.Node); len(cancellers) > 0 {
		check := r.keyset(k.Name).fault("others' cancelled deletion", s.Loss).naming(k.Waits.String())
		check.warn("", "its deletion is cancelled on %s, but it stays disabled on %s%s", strings.Join(cancellers, ", "), strings.Join(s.By, ", "), lossTexts[s.Loss])
		r.offerOthersCancellations(k)
		return
	}
	check := r.keyset(k.Name).fault("others' deletion", s.Loss, r.willFollow(k.Name)).naming(k.Waits.String())
	if r.willFollow(k.Name) {
		check.inform("%s, and this node will follow them", k.OthersOrder())
		r.offerCancellation(k, k.Waits.Earliest)
		return
	}
	check.warn("ask their operators whether that is intended; only if it is, repeat their order here", "%s, but this node still serves it%s", k.OthersOrder(), lossTexts[s.Loss])
	r.offerCancellation(k, k.Waits.Earliest)
}

// offerCancellation marks the last finding as that of a wait that ends at due.
func (r *Report) offerCancellation(k *admin.KeysetInfo, due time.Time) {
	if k.BeyondSaving() {
		return
	}
	r.last().Due = due
	r.offerHere(admin.Undoes, keepAdvice, k.CancelArgs()...)
}

// offerOthersCancellations adds the commands of the members that refuse reads although their waits are stopped.
func (r *Report) offerOthersCancellations(k *admin.KeysetInfo) {
	waiting := diagnosis.Without(k.Waits.Running, []string{r.site.Node})
	if len(waiting) > 0 {
		const advice = "to use it again, the members that are still waiting cancel too"
		r.offer(admin.Remedy{Effect: admin.Undoes, Advice: advice, Commands: r.site.on(waiting, k.CancelArgs()...)})
	}
}
