package retire

import (
	"cmp"
	"context"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
)

const turnedOff = "unattended mode was turned off"

func (k *Keeper) unattended(name string) bool {
	r := k.cfg.Rotation
	return r.DestroyAfter > 0 && len(r.Reporters) > 0 && r.Applies(name)
}

// scheduleUnattended starts the waits that need no operator.
func (k *Keeper) scheduleUnattended(ctx context.Context, pl *poller, holdings []keysets.Holding) {
	reasons := map[target]admin.Destruction{}
	epochs := sync.OnceValue(func() map[string][]admin.KeysetInfo {
		var list []admin.KeysetInfo
		for _, s := range k.keys.Snapshot() {
			list = append(list, s.KeysetInfo)
		}
		return admin.ByKeyset(list)
	})
	for _, h := range holdings {
		for epoch, retired := range h.Retired {
			t, follow := target{h.Terms.Keyset, epoch}, retired.Follow && k.cfg.MinWait > 0
			if k.bound(t) || !follow && !k.unattended(h.Terms.Name) {
				continue
			}
			retiredFor := admin.RetiredFor(t.keyset.String(), epoch, epochs()[t.keyset.String()])
			if state, why := k.trySchedule(ctx, pl, h, t, follow, retiredFor); why != "" {
				reasons[t] = admin.Destruction{State: state, Reason: why, Unattended: true}
			}
		}
	}
	k.schedules.setUnscheduled(reasons)
}

// trySchedule starts a wait, or returns why not. With follow, it is the wait that
// destroy.min_wait imposes on auto_accept.
func (k *Keeper) trySchedule(ctx context.Context, pl *poller, h keysets.Holding, t target, follow bool, retiredFor time.Duration) (admin.DestructionState, string) {
	if why := k.reportObstacle(t, time.Time{}); why != "" && !follow {
		return admin.DestructionPending, why
	}
	p := pl.poll(ctx, h.Terms, t.epoch, forWait)
	if why := p.failures(); why != "" {
		return admin.DestructionPending, why
	}
	s := newSchedule(k.cfg.MinWait, p, k.now())
	if !follow {
		if why := cmp.Or(k.usageObstacle(t, p), p.obstacle(true)); why != "" {
			return admin.DestructionBlocked, why
		}
		if open := k.cfg.Rotation.OpenFor(); open > 0 && min(retiredFor, p.unreadFor()) < open {
			return admin.DestructionDraining, "open until " + units.FormatDuration(open) + " after its retirement and its last read"
		}
		s.After, s.Unattended = time.Duration(k.cfg.Rotation.DestroyAfter), true
	}
	k.acting.Lock()
	defer k.acting.Unlock()
	h, err := k.named(h.Terms.Name) // the operator may have acted during the poll
	if err != nil {
		return admin.DestructionBlocked, err.Error()
	}
	if k.bound(t) || erased(h, t) {
		return "", ""
	}
	err = k.cfg.Audit("schedule-destroy", h.Terms.Name, int(t.epoch), "automatically, after "+units.FormatDuration(s.After))
	if err == nil {
		err = k.start(h, t, s)
	}
	if err != nil {
		return admin.DestructionBlocked, err.Error()
	}
	return "", ""
}

// unreadFor returns the time since any member saw a read, by that member's clock.
func (p poll) unreadFor() time.Duration {
	d := time.Duration(math.MaxInt64)
	for _, m := range p.responses {
		if m.Holding.Items > 0 {
			d = min(d, m.Now.Sub(m.Holding.Last))
		}
	}
	return d
}

// finalObstacle returns why an unattended wait that is over does not lead to the erasure.
func (k *Keeper) finalObstacle(h keysets.Holding, t target, p poll, ended time.Time) string {
	if !k.unattended(h.Terms.Name) {
		return turnedOff
	}
	return cmp.Or(k.reportObstacle(t, ended), k.usageObstacle(t, p))
}

// reportObstacle returns "" if every reporter's latest pass found no need for the epoch, and
// began in a later one and after notBefore.
func (k *Keeper) reportObstacle(t target, notBefore time.Time) string {
	if list := k.reportObstacles(t, notBefore); len(list) > 0 {
		return list[0].Reason
	}
	return ""
}

func (k *Keeper) reportObstacles(t target, notBefore time.Time) (list []obstacle) {
	latest := k.reports.of(t.keyset)
	for _, name := range k.cfg.Rotation.Reporters {
		r := latest[name]
		if r == nil || r.Epoch <= t.epoch {
			list = append(list, obstacle{Cause: causeNoReport, Reason: "waiting for a report from " + name, Reporter: name})
			continue
		}
		for _, s := range r.Stores {
			if s.MayNeed(t.epoch) {
				list = append(list, obstacle{Cause: causeUnclean, Reason: describeVerdict(name, s.Name, s.Verdict), Reporter: name, Store: s.Name})
			}
		}
		if r.began.Before(notBefore) {
			list = append(list, obstacle{Cause: causeNoReport, Reason: "waiting for a report from " + name + " that began after the wait", Reporter: name})
		}
	}
	return list
}

// usageObstacle returns "" if a complete poll shows no sign of a forgotten store.
func (k *Keeper) usageObstacle(t target, p poll) string {
	for _, m := range p.responses {
		switch {
		case !m.Covers(t.epoch, p.members):
			return "its writers are unknown: the record of " + m.name + " does not cover the whole epoch"
		case m.Held: // perhaps for a read that preceded this node's wait
			return "it is held at " + m.name
		}
	}
	writers := p.writers(k.inventoryRotators(t.keyset))
	if names := k.unaccounted(t.keyset, writers); len(names) > 0 {
		return "writers unaccounted for in the inventory: " + strings.Join(names, ", ")
	}
	return ""
}
