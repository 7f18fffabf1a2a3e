package retire

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/retire/rules"
)

// A refused read holds a wait. This file gathers the facts by which a pass ends that hold.

// reasonAnswered is why the wait has begun anew then.
const reasonAnswered = "a pass has rotated what was read"

// passes is the part of an observation that shows what the reporters have done about an epoch.
type passes struct {
	RotatedInPass time.Time `json:"rotated_in_pass,omitzero"`
	CleanSince    time.Time `json:"clean_since,omitzero"`
}

// ages goes by the member's own clock, so that no two nodes' clocks are compared. The age of the zero
// time is the largest.
func (o observation) ages() rules.Ages {
	age := func(t time.Time) int64 { return max(0, o.Now.Sub(t).Nanoseconds()) }
	return rules.Ages{Read: age(o.Holding.Last), Rotation: age(o.RotatedInPass), Clean: age(o.CleanSince)}
}

// cleanSince returns when the oldest of the reporters' last passes began, if each has found all its stores clean
// of an epoch. Otherwise it returns zero.
func (k *Keeper) cleanSince(t target) (oldest time.Time) {
	if t.whole() {
		return time.Time{}
	}
	reporters := k.reporters(t.keyset)
	unheard := reporters
	for _, s := range k.evidence.of(t.keyset).Stores {
		if !slices.Contains(reporters, s.Reporter) {
			continue
		}
		if s.includes(t.epoch) {
			return time.Time{}
		}
		if s.Missing {
			continue
		}
		if s.Verdict != storereport.Clean && s.Verdict != storereport.LeftBehind { // the pass saw nothing of it
			return time.Time{}
		}

		unheard = without(unheard, []string{s.Reporter})
		if oldest.IsZero() || s.checked().Before(oldest) {
			oldest = s.checked()
		}
	}

	if len(unheard) > 0 {
		return time.Time{}
	}
	return oldest
}

// awaitsPass reports whether a pass can still end the schedule's hold.
func (s *schedule) awaitsPass() bool { return s.Hold.kind == byRead && !s.FirstRead.IsZero() }

// answered reports whether the wait runs since a pass has ended its hold. s may be nil.
func (s *schedule) answered() bool { return s != nil && !s.held() && s.Restarted == reasonAnswered }

// refusedRead describes the hold of a read, after a poll that began at now.
func (s *schedule) refusedRead(t target, p poll, now instant) rules.RefusedRead {
	return rules.RefusedRead{
		Facts:     p.facts(t),
		Waited:    now.wall.Sub(s.Ordered).Nanoseconds(),
		FirstRead: now.wall.Sub(s.FirstRead).Nanoseconds(),
		PollTime:  p.took.Nanoseconds(),
	}
}

// afterPasses returns the schedule that follows one which awaits a pass, or nil if it stays as it is.
func (k *Keeper) afterPasses(ctx context.Context, pl *poller, h keysets.Holding, t target, held *schedule) *schedule {
	now := k.now()
	p := pl.pollForWait(ctx, h, t.epoch)
	read := held.refusedRead(t, p, now)

	switch {
	case read.NeedsOperator(), !k.restartable(h.Terms.Name, t, held):
		next := *held
		next.FirstRead = time.Time{}
		return &next
	case read.EndsHold():
		next := newSchedule(k.waitFor(held), p, k.now())
		next.Unattended = !held.hasOrder()
		next.WasOpen = held.WasOpen
		next.IgnoreStores = held.IgnoreStores
		next.Copied = held.Copied
		next.Restarted = reasonAnswered
		return next
	}
	return nil
}

// endHold records that a pass has ended the hold of a read, and ends its alarm. Callers hold acting.
func (k *Keeper) endHold(h keysets.Holding, t target, next *schedule) error {
	detail := "automatically, after " + units.FormatDuration(next.After) + ", since " + next.Restarted
	if err := k.cfg.Audit("schedule-destroy", h.Terms.Name, int(t.epoch), detail); err != nil {
		return err
	}
	k.evidence.change(t.keyset, func(e *evidence) { e.dropHold(t.epoch) })
	k.storeEvidence(t.keyset)
	return nil
}

// askAboutReads returns what the passes have made of the reads that hold this node's waits.
func (k *Keeper) askAboutReads(ctx context.Context, pl *poller, h keysets.Holding) (list []admin.RefusedRead) {
	for _, epoch := range slices.Sorted(maps.Keys(h.Retired)) {
		t := target{h.Terms.Keyset, epoch}
		switch s := k.schedules.get(t); {
		case s.answered(): // perhaps since the command that asks has seen the hold
			list = append(list, admin.RefusedRead{Epoch: epoch, Answer: rules.Answered})
		case k.restartable(h.Terms.Name, t, s):
			now := k.now()
			read := s.refusedRead(t, pl.pollForWait(ctx, h, epoch), now)
			list = append(list, admin.RefusedRead{Epoch: epoch, Answer: read.Answer()})
		}
	}
	return list
}
