package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Waits says where the members stand with the destruction of an epoch or the deletion of a keyset, while the
// wait of at least one runs. It is from the node's last survey, and only for display.
type Waits struct {
	Deletion bool     `json:"deletion,omitempty"` // they are for the whole keyset
	Running  []string `json:"running"`
	// Earliest is when the first of those waits ends. A deletion awaits them all, so there it is the next end that has not passed.
	Earliest  time.Time `json:"earliest"`
	Done      []string  `json:"done,omitempty"` // have erased the keys
	Held      []string  `json:"held,omitempty"`
	Cancelled []string  `json:"cancelled,omitempty"`
	Unordered []string  `json:"unordered,omitempty"`
	Unknown   []string  `json:"unknown,omitempty"` // did not say
}

// String names the members by their state.
func (w *Waits) String() string {
	var parts []string
	add := func(state string, members []string) {
		if len(members) > 0 {
			parts = append(parts, state+" "+strings.Join(members, ", "))
		}
	}
	add("waiting on", w.Running)
	add("done on", w.Done)
	add("on hold on", w.Held)
	add("stopped by the operator of", w.Cancelled)
	add("no order on", w.Unordered)
	add("no word from", w.Unknown)
	return strings.Join(parts, "; ")
}

// Runs reports whether the wait runs or has passed, so that the keys can go without a further order. d may be nil.
func (d *Destruction) Runs() bool { return d != nil && d.WaitSeconds > 0 && d.State != DestructionHeld }

// Cancellers returns the members whose cancellation has stopped the waits. self is this node.
func (k *KeysetInfo) Cancellers(self string) []string {
	if k.Waits == nil {
		return nil
	}
	if k.cancelledHere() && !slices.Contains(k.Waits.Cancelled, self) { // since the survey
		return append([]string{self}, k.Waits.Cancelled...)
	}
	return k.Waits.Cancelled
}

func (k *KeysetInfo) cancelledHere() bool {
	return k.DeletionCancelled || k.Destruction != nil && k.Destruction.Reason == HoldCancelled
}

// OrderedElsewhere reports whether other members are waiting to erase the epoch or its keyset, while no wait runs
// on this node. Only a cancellation stops them, and a hold here does not.
func (k *KeysetInfo) OrderedElsewhere() bool {
	stopped := k.Waits == nil || len(k.Waits.Cancelled) > 0 || k.cancelledHere()
	return !stopped && !cmp.Or(k.Deletion, k.Destruction).Runs()
}

// OthersOrder describes those waits.
func (k *KeysetInfo) OthersOrder() string {
	what := fmt.Sprint("the destruction of epoch ", k.Epoch)
	if k.Waits.Deletion {
		what = "its deletion"
	}
	when := " for " + k.Waits.Earliest.Format(time.RFC3339)
	if time.Until(k.Waits.Earliest) < 0 {
		when = ", and a wait has passed"
	}
	return fmt.Sprintf("other members have ordered %s%s (%v)", what, when, k.Waits)
}

// Deadline returns until when a cancellation is sure to keep the keys, while a wait runs on this node. Each member
// destroys an epoch after its own wait, but none deletes a keyset before the last.
func (k *KeysetInfo) Deadline() time.Time {
	if d := k.Deletion; d != nil {
		if time.Until(d.Due) < 0 && d.WaitingUntil.After(d.Due) {
			return d.WaitingUntil
		}
		return d.Due
	}
	if k.Waits != nil && k.Waits.Earliest.Before(k.Destruction.Due) {
		return k.Waits.Earliest
	}
	return k.Destruction.Due
}

// SoonerElsewhere returns a clause to append if another member will destroy the epoch well before this node.
func (k *KeysetInfo) SoonerElsewhere() string {
	const tolerance = 10 * time.Minute // operators give their orders one after another
	running := k.Destruction.Runs() && k.Waits != nil && len(k.Waits.Cancelled) == 0
	if !running || k.Destruction.Due.Sub(k.Waits.Earliest) <= tolerance {
		return ""
	}
	return "; another member's wait ends as early as " + k.Waits.Earliest.Format(time.RFC3339)
}

// BeyondSaving reports whether so many members have erased the keys that a cancellation would keep too few.
func (k *KeysetInfo) BeyondSaving() bool { return k.Waits != nil && len(k.Waits.Done) > k.N-k.T }

// CancelArgs returns the arguments of tae-node that cancel the keyset's deletion, or else the epoch's destruction.
func (k *KeysetInfo) CancelArgs() []string {
	if k.Deletion != nil || k.Waits != nil && k.Waits.Deletion {
		return []string{"keyset", "delete", k.Name, "--cancel"}
	}
	return []string{"keyset", "destroy", k.Name, "--epoch", fmt.Sprint(k.Epoch), "--cancel"}
}
