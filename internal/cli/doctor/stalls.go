package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// This file is about states that are normal for a while. Each causes a warning after the delay of its alert.

// unfinishedRotations reports the retired epochs for which no clean pass has come. all has the epochs of the active one's keyset.
func (r *Report) unfinishedRotations(active *admin.KeysetInfo, all []admin.KeysetInfo) {
	check := r.checkOf("rotation", active.Name).fault("unfinished rotation")
	for _, k := range all {
		if !active.Rotation.Unfinished(&k, all, time.Now()) {
			continue
		}
		check.warn("check that the rotator runs, and read its log; `tae-node keyset usage "+k.Name+"` names what is missing",
			"keyset %s: the rotation out of epoch %d is unfinished: %s", k.Name, k.Epoch, k.Destruction.Reason)
		r.offer(admin.Remedy{Effect: admin.Completes, Advice: "make a pass, and resolve what it names", Commands: []admin.Command{anyPass}})
	}
}

// lateEpoch reports a schedule that an aborted attempt has stopped. An open one is left to openChange.
func (r *Report) lateEpoch(active *admin.KeysetInfo, all []admin.KeysetInfo) {
	aborted := false
	for _, k := range all {
		if k.Epoch > active.Epoch && !k.Kind.Aborted() {
			return
		}
		aborted = aborted || k.Epoch > active.Epoch
	}
	if aborted {
		check := r.checkOf("rotation", active.Name).fault("aborted epoch")
		check.warn("", "keyset %s: the next epoch is due, but an attempt at it was aborted, so the schedule waits for an operator", active.Name)
		r.offerHere(admin.Completes, "propose it, and have the other operators accept it", "keyset", "rotate", active.Name)
	}
}

// openChange reports a new keyset, epoch or sharing that does not complete. all has the entries of its keyset.
func (r *Report) openChange(k *admin.KeysetInfo, all []admin.KeysetInfo) {
	why := whyStuck(k, all)
	if why == "" {
		return
	}
	check := r.keyset(k.Name).fault("open change", k.Kind, refusersOf(k)).naming(k.Missing...)
	check.warn("start those members, or ask their operators to approve it with `tae-node keyset accept "+k.Name+"`",
		"a change to epoch %d %s", k.Epoch, why)
	r.offerHere(admin.Undoes, "or, to end the attempt", "keyset", "abort", k.Name)
}

// whyStuck says why an attempt needs an operator, or returns "". A refusal counts at once if it stops a schedule.
func whyStuck(k *admin.KeysetInfo, all []admin.KeysetInfo) string {
	scheduled := slices.ContainsFunc(all, func(active admin.KeysetInfo) bool {
		return active.Kind == keystate.Active && !active.OutOfUse() && active.Rotation != nil && active.Rotation.PeriodSeconds > 0
	})
	refusers := refusersOf(k)

	switch open := time.Duration(k.OpenSeconds) * time.Second; {
	case open > 0 && scheduled && len(refusers) > 0:
		return fmt.Sprintf("was refused by %s, but is still open here, so scheduled rotation waits", strings.Join(refusers, ", "))
	case open < admin.StuckAfter:
		return ""
	case len(k.Missing) == 0:
		return fmt.Sprintf("has been open for over %s: %s", units.FormatDuration(admin.StuckAfter), k.State)
	}
	return fmt.Sprintf("has been open for over %s, and waits for %s", units.FormatDuration(admin.StuckAfter), strings.Join(k.Missing, ", "))
}

// refusersOf returns the members that have refused an attempt.
func refusersOf(k *admin.KeysetInfo) []string {
	return slices.DeleteFunc(slices.Clone(k.Missing), func(member string) bool {
		return !strings.Contains(k.Problems[member], admin.ProposalRefused)
	})
}
