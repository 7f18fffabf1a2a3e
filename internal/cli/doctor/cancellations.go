package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/node/admin"
)

// cancelled reports a wait of this node that other members' cancellations stop.
func (r *Report) cancelled(k *admin.KeysetInfo) {
	what, d, order := "deletion", k.Deletion, []string{"keyset", "delete", k.Name}
	again := admin.Remedy{Effect: admin.GivesUp, Advice: "to erase the keys after all"}
	if d == nil {
		what, d = fmt.Sprint("destruction of epoch ", k.Epoch), k.Destruction
		order = []string{"keyset", "destroy", k.Name, "--epoch", fmt.Sprint(k.Epoch)}
		again = admin.Remedy{Effect: admin.Completes, Advice: "to erase the keys after all, rotate what was missed, and order it again"}
	}
	wait := max(time.Duration(d.WaitSeconds*float64(time.Second)), r.site.MinWait)
	again.Commands = r.site.on(d.CancelledBy, slices.Concat(order, admin.RepeatFlags(wait, d.IgnoreStores))...)
	check := r.keyset(k.Name).fault("cancelled", k.Deletion != nil).naming(d.CancelledBy...)
	check.warn("agree with them on one of these", "%s stopped, since the operator of %s has cancelled it; this node refuses to decrypt meanwhile",
		what, strings.Join(d.CancelledBy, " and "))
	r.offerHere(admin.Undoes, keepAdvice, k.CancelArgs()...)
	r.offer(afterPass(again))
}

// unordered reports a deletion that is postponed, since too few members show an order.
func (r *Report) unordered(k *admin.KeysetInfo) {
	d := k.Deletion
	const advice = "a member that is down may have ordered it, so start that first; otherwise ask the other operators whether they want it deleted"
	r.keyset(k.Name).fault("too few orders").naming(d.Unordered...).warn(advice, "deletion %v", d)
	r.offerHere(admin.Undoes, "to keep the keyset", "keyset", "delete", k.Name, "--cancel")
	wait := max(time.Duration(d.WaitSeconds*float64(time.Second)), r.site.MinWait)
	orders := r.site.on(d.Unordered, "keyset", "delete", k.Name, "--after", units.FormatDuration(wait))
	r.offer(admin.Remedy{Effect: admin.GivesUp, Advice: "to delete it, after a further wait", Commands: orders})
}

// partlyDeleted reports the keysets that too few members have deleted to end them.
func (r *Report) partlyDeleted() {
	deleters := r.Diagnosis.PartlyDeleted()
	for _, name := range slices.Sorted(maps.Keys(deleters)) {
		r.keyset(name).fault("partly deleted").naming(deleters[name]...).warn("ask the other operators whether it is still needed; "+admin.PartlyDeletedAdvice,
			"deleted only on %s; it gets no new epoch, and keeps its other members from being replaced", strings.Join(deleters[name], ", "))
	}
}

// willFollow reports whether order_approvals takes care of a keyset that other members are deleting.
func (r *Report) willFollow(keyset string) bool {
	if r.usages == nil { // that check is slow, and was left out
		return slices.Contains(r.following, keyset)
	}
	return r.usages[keyset] != nil && r.usages[keyset].WillFollow
}

// orderApprovals reports a setting that can have no effect.
func (r *Report) orderApprovals(count, nodes int) {
	if count > 0 && count >= nodes {
		r.warn("order_approvals", "lower it in node.yaml, or set it to 0, and restart the node", "it is %d, but there are only %d other nodes, so this node follows no order", count, nodes-1)
	}
}
