package operator

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/tae/tae/internal/node/admin"
)

// An Erasure is what the orders to destroy epochs and to delete keysets have in common. Both select, plan,
// confirm and order, and a name is a selection of one keyset.
type Erasure struct {
	Dir      string
	Order    admin.Erasure
	Yes      bool      // the operator has confirmed in advance
	Terminal Terminal  // for questions and warnings
	Notes    io.Writer // for the rest
}

// A Receipt says what has become of an Erasure.
type Receipt struct {
	Outcomes []Outcome
	Skipped  bool     // something was left alone to protect its objects, and is among the failures
	Unkept   []string // see NoLongerKept; only for an order whose operator may not have thought of each keyset
	// Inventory is advice on the first keyset that was skipped because no pass has covered it.
	Inventory string
}

// atOnce reports whether the order cannot be cancelled.
func (e Erasure) atOnce() bool { return e.Order.After == 0 && !e.Order.Cancel }

// confirmByName asks before an erasure without a wait.
func (e Erasure) confirmByName(which, name, consequence string) error {
	return e.Terminal.Confirm(Question{
		Prompt:     fmt.Sprintf("Destroy %s of keyset %s on this node? %s Type the keyset's name to confirm: ", which, name, consequence),
		Word:       name,
		Unattended: fmt.Sprintf("this would destroy %s of keyset %s on this node. %s Schedule it with --after 30d, or pass --yes to confirm", which, name, consequence),
		Declined:   "not destroyed",
	}, e.Yes)
}

// give sends the order, and calls done once for each target. Only waits and cancellations come in batches.
func (e Erasure) give(ctx context.Context, b admin.Batch, done func(admin.Target, *admin.KeysetInfo, error)) {
	if !e.atOnce() {
		admin.OrderAll(ctx, e.Dir, b, done)
		return
	}
	for _, t := range b.Targets {
		var info *admin.KeysetInfo
		var err error
		if b.Delete {
			info, err = admin.DeleteKeyset(ctx, e.Dir, t.Keyset, b.Order)
		} else {
			info, err = admin.EraseEpoch(ctx, e.Dir, t.Keyset, t.Epoch, b.Order)
		}
		done(t, info, err)
	}
}

// matching returns the entries of the keysets that match a valid pattern.
func matching(pattern string, own []admin.KeysetInfo) []admin.KeysetInfo {
	return slices.DeleteFunc(slices.Clone(own), func(k admin.KeysetInfo) bool { return !matches(pattern, k.Name) })
}

func matches(pattern, name string) bool {
	ok, _ := path.Match(pattern, name) // the command has checked the syntax
	return ok
}

func rowsByName(all []admin.KeysetInfo) map[string][]admin.KeysetInfo {
	rows := map[string][]admin.KeysetInfo{}
	for _, k := range all {
		rows[k.Name] = append(rows[k.Name], k)
	}
	return rows
}
