package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/usage"
)

// A Deletion schedules or cancels the deletion of the keysets of a list, at one node.
type Deletion struct {
	Dir       string
	Order     admin.Erasure
	UnusedFor time.Duration // a keyset that was used more recently is skipped; 0 skips none
	Notes     io.Writer     // for the progress
}

// Check refuses an order that would delete a whole list at once.
func (d Deletion) Check() error {
	if d.Order.After == 0 && !d.Order.Cancel {
		return errors.New("--names requires --after or --cancel; delete at once only by name")
	}
	if d.UnusedFor < 0 {
		return errors.New("--unused-for must not be negative")
	}
	return nil
}

// Run returns one outcome for each of the distinct names. It may be repeated: it lifts no hold, restarts no wait, and
// counts a deleted keyset as done.
func (d Deletion) Run(ctx context.Context, names []string) ([]Outcome, error) {
	newest, err := d.newestEpochs(ctx)
	if err != nil {
		return nil, err
	}
	var outcomes []Outcome
	progress := bulk.Progress(d.Notes, "giving the orders")
	for part := range slices.Chunk(names, admin.MaxBatch) { // so that each order soon follows its check
		outcomes = append(outcomes, d.order(ctx, part, newest)...)
		progress(len(outcomes), len(names))
	}
	if d.Order.Cancel || !slices.ContainsFunc(outcomes, func(o Outcome) bool { return o.Err != nil }) {
		return outcomes, nil
	}
	newest, _ = d.newestEpochs(ctx) // an earlier wait may have ended meanwhile; without a status, the failures stand
	for i, o := range outcomes {
		if k := newest[o.Name]; k != nil && k.Deleted {
			outcomes[i] = Outcome{Name: o.Name, Info: k}
		}
	}
	return outcomes, nil
}

// newestEpochs returns the newest epoch of each keyset that this node holds or has deleted.
func (d Deletion) newestEpochs(ctx context.Context) (map[string]*admin.KeysetInfo, error) {
	status, err := admin.Status(ctx, d.Dir)
	if err != nil {
		return nil, err
	}
	newest := map[string]*admin.KeysetInfo{}
	for i, k := range status.Keysets { // ascending by epoch
		if k.Deleted || admin.Held(k) {
			newest[k.Name] = &status.Keysets[i]
		}
	}
	return newest, nil
}

// order handles some names. newest has the newest epoch of those that this node knows.
func (d Deletion) order(ctx context.Context, names []string, newest map[string]*admin.KeysetInfo) (outcomes []Outcome) {
	decided := map[string]Outcome{}
	var unchecked []admin.Target
	for _, name := range names {
		switch k := newest[name]; {
		case d.Order.Cancel:
		case k != nil && k.Deleted:
			decided[name] = Outcome{Name: name, Info: k}
		case k != nil && k.Deletion != nil && !k.Deletion.Interrupted(): // once it is scheduled, any use holds it
		case d.UnusedFor > 0:
			unchecked = append(unchecked, admin.Target{Keyset: name})
		}
	}
	since := time.Now().Add(-d.UnusedFor)
	admin.AskUsages(ctx, d.Dir, unchecked, func(t admin.Target, u *admin.Usage, err error) {
		if err == nil {
			err = checkUnused(u, newest[t.Keyset], since)
		}
		if err != nil {
			decided[t.Keyset] = Outcome{Name: t.Keyset, Err: err}
		}
	})
	batch := admin.Batch{Delete: true, Order: d.Order}
	batch.Order.KeepHold = !d.Order.Cancel
	for _, name := range names {
		if _, isDecided := decided[name]; !isDecided {
			batch.Targets = append(batch.Targets, admin.Target{Keyset: name})
		}
	}
	admin.OrderAll(ctx, d.Dir, batch, func(t admin.Target, info *admin.KeysetInfo, err error) {
		decided[t.Keyset] = Outcome{Name: t.Keyset, Info: info, Err: err}
	})
	for _, name := range names {
		outcomes = append(outcomes, decided[name])
	}
	return outcomes
}

// checkUnused fails if a client may have encrypted or decrypted under a keyset after some time.
// A rotator's passes do not count, since they go on for as long as the keyset exists.
func checkUnused(u *admin.Usage, k *admin.KeysetInfo, since time.Time) error {
	const remedy = "check the list, or shorten --unused-for in a run with only the skipped names"
	var silent []string
	for _, m := range u.Members {
		if m.Error != "" || len(m.UnknownEpochs) > 0 && m.Since.After(since) { // as after a restore
			silent = append(silent, m.Name)
		}
		for _, e := range m.Entries {
			for _, c := range []usage.Counter{e.Encrypted, e.Decrypted, e.Refused} {
				if c.Last.After(since) {
					return fmt.Errorf("skipped, since client %s used it at %s, as %s reports; %s", e.Client, c.Last.Format(time.RFC3339), m.Name, remedy)
				}
			}
		}
	}
	if k == nil || len(silent) >= k.T {
		return fmt.Errorf("skipped, since too few members can tell whether it is in use; no complete record from %s; shorten --unused-for if you are sure, in a run with only the skipped names", strings.Join(silent, ", "))
	}
	return nil
}
