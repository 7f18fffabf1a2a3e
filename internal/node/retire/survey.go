package retire

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/usage"
)

// Any one operator can cancel a destruction or a deletion, but only if they learn of it. So a node surveys the
// waits of all members, also where its own operator has ordered nothing. No decision depends on the result.

// A waitState is where one member stands with a target. A member without an order lists none.
type waitState string

const (
	waitRuns      waitState = "running"
	waitHeld      waitState = "held"
	waitCancelled waitState = "cancelled"
	waitDone      waitState = "done"
)

// A listedWait is a member's state of an epoch, or with usage.AllEpochs of the keyset's deletion.
type listedWait struct {
	Epoch uint16        `json:"epoch"`
	State waitState     `json:"state"`
	Left  time.Duration `json:"left_ns,omitempty"`
}

// listWaits returns this node's states of the deletion and of some epochs. The list is never nil.
func (k *Keeper) listWaits(h keysets.Holding, epochs []uint16) []listedWait {
	list := []listedWait{}
	for _, epoch := range slices.Concat([]uint16{usage.AllEpochs}, epochs) {
		t := target{h.Terms.Keyset, epoch}
		switch s := k.schedules.get(t); {
		case erased(h, t):
			list = append(list, listedWait{Epoch: epoch, State: waitDone})
		case k.schedules.cancelled(t):
			list = append(list, listedWait{Epoch: epoch, State: waitCancelled})
		case s == nil:
		case s.held():
			list = append(list, listedWait{Epoch: epoch, State: waitHeld})
		default:
			list = append(list, listedWait{Epoch: epoch, State: waitRuns, Left: max(0, s.remaining(k.now()))})
		}
	}
	return list
}

// SurveyWaits asks the members about each keyset that has retired epochs, or that a member has disabled, and returns
// how many those were. Annotate shows the result until the next call.
func (k *Keeper) SurveyWaits(ctx context.Context, disabledElsewhere func(name string) bool) int {
	holdings := slices.DeleteFunc(k.keys.Holdings(), func(h keysets.Holding) bool {
		mayEnd := len(h.Retired) > 0 || k.Disabled(h.Terms.Keyset) || disabledElsewhere(h.Terms.Name)
		return h.Deleted || !mayEnd
	})

	var mu sync.Mutex
	found, pl := map[target]*admin.Waits{}, k.poller()
	inParallel(holdings, func(_ int, h keysets.Holding) {
		p := pl.poll(ctx, h.Terms, usage.AllEpochs, forDisplay)
		now := k.now().wall
		mu.Lock()
		defer mu.Unlock()
		for _, epoch := range slices.AppendSeq([]uint16{usage.AllEpochs}, maps.Keys(h.Retired)) {
			if w := tallyWaits(p.responses, h.Deleters, epoch, now); w != nil {
				found[target{h.Terms.Keyset, epoch}] = w
			}
		}
	})
	k.surveyed.Store(&found)
	return len(holdings)
}

// tallyWaits returns nil unless some member's wait for the epoch runs. deleters are the indices of the members
// that have deleted the keyset, and so have no listing.
func tallyWaits(responses []response, deleters []int, epoch uint16, now time.Time) *admin.Waits {
	w := &admin.Waits{Deletion: epoch == usage.AllEpochs}
	var rests []time.Duration
	for i, m := range responses {
		if slices.Contains(deleters, i+1) {
			w.Done = append(w.Done, m.name)
			continue
		}
		if m.Listing == nil || m.Listing.Waits == nil {
			w.Unknown = append(w.Unknown, m.name)
			continue
		}
		at := slices.IndexFunc(m.Listing.Waits, func(l listedWait) bool { return l.Epoch == epoch })
		if at < 0 {
			w.Unordered = append(w.Unordered, m.name)
			continue
		}
		switch listed := m.Listing.Waits[at]; listed.State {
		case waitRuns:
			rests = append(rests, min(max(listed.Left, 0), longestWait))
			w.Running = append(w.Running, m.name)
		case waitHeld:
			w.Held = append(w.Held, m.name)
		case waitCancelled:
			w.Cancelled = append(w.Cancelled, m.name)
		case waitDone:
			w.Done = append(w.Done, m.name)
		default:
			w.Unknown = append(w.Unknown, m.name)
		}
	}
	if len(w.Running) == 0 {
		return nil
	}
	if w.Deletion && slices.Max(rests) > 0 {
		rests = slices.DeleteFunc(rests, func(rest time.Duration) bool { return rest == 0 })
	}
	w.Earliest = now.Add(slices.Min(rests)).Truncate(time.Second)
	return w
}

// surveyedWaits returns what the last survey has found for a target, or nil.
func (k *Keeper) surveyedWaits(t target) *admin.Waits {
	if found := k.surveyed.Load(); found != nil {
		return (*found)[t]
	}
	return nil
}
