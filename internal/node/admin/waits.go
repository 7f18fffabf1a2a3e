package admin

import (
	"fmt"
	"strings"
	"time"
)

// Waits says where the members stand with the destruction of an epoch or the deletion of a keyset, while the
// wait of at least one runs. It is from the node's last survey, and only for display.
type Waits struct {
	Deletion bool     `json:"deletion,omitempty"` // they are for the whole keyset
	Running  []string `json:"running"`
	// Earliest is when the first of those waits ends.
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

// OrderedElsewhere reports whether other members are waiting to erase the epoch or its keyset, although this
// node neither waits nor holds it, and no operator has cancelled that.
func (k *KeysetInfo) OrderedElsewhere() bool {
	if k.Waits == nil || len(k.Waits.Cancelled) > 0 {
		return false
	}
	if k.Waits.Deletion {
		return k.Deletion == nil && !k.DeletionCancelled
	}
	d := k.Destruction
	return d == nil || d.WaitSeconds == 0 && d.State != DestructionHeld
}

// OthersOrder describes those waits.
func (k *KeysetInfo) OthersOrder() string {
	what := fmt.Sprint("the destruction of epoch ", k.Epoch)
	if k.Waits.Deletion {
		what = "its deletion"
	}
	return fmt.Sprintf("other members have ordered %s for %s (%v)", what, k.Waits.Earliest.Format(time.RFC3339), k.Waits)
}

// CancelArgs returns the arguments of tae-node that cancel the keyset's deletion, or else the epoch's destruction.
func (k *KeysetInfo) CancelArgs() []string {
	if k.Deletion != nil || k.Waits != nil && k.Waits.Deletion {
		return []string{"keyset", "delete", k.Name, "--cancel"}
	}
	return []string{"keyset", "destroy", k.Name, "--epoch", fmt.Sprint(k.Epoch), "--cancel"}
}
