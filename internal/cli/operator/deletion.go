package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/usage"
)

// deletionsAtOnce bounds the orders under way. Each may wait some seconds for a member that hangs.
const deletionsAtOnce = 16

// A Deletion schedules or cancels the deletion of the keysets of a list, at one node.
type Deletion struct {
	Dir       string
	Order     admin.Erasure
	UnusedFor time.Duration // a keyset that was used more recently is skipped; 0 skips none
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

// Run returns one outcome for each name. It may be repeated: it lifts no hold, restarts no wait, and
// counts a deleted keyset as done.
func (d Deletion) Run(ctx context.Context, names []string) ([]Outcome, error) {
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
	outcomes := make([]Outcome, len(names))
	var group errgroup.Group
	group.SetLimit(deletionsAtOnce)
	for i, name := range names {
		group.Go(func() error {
			info, err := d.order(ctx, name, newest[name])
			outcomes[i] = Outcome{Name: name, Info: info, Err: err}
			return nil
		})
	}
	return outcomes, group.Wait()
}

// order handles one name. k is its newest epoch at this node, or nil.
func (d Deletion) order(ctx context.Context, name string, k *admin.KeysetInfo) (*admin.KeysetInfo, error) {
	order := d.Order
	if order.Cancel {
		return admin.DeleteKeyset(ctx, d.Dir, name, order)
	}
	if k != nil && k.Deleted {
		return k, nil
	}
	// Once the deletion is scheduled, any use holds it.
	if d.UnusedFor > 0 && (k == nil || k.Deletion == nil || k.Deletion.Interrupted()) {
		u, err := admin.AskUsage(ctx, d.Dir, name)
		if err == nil {
			err = checkUnused(u, k, time.Now().Add(-d.UnusedFor))
		}
		if err != nil {
			return nil, err
		}
	}
	order.KeepHold = true
	return admin.DeleteKeyset(ctx, d.Dir, name, order)
}

// checkUnused fails if a client may have encrypted or decrypted under a keyset after some time.
// A rotator's passes do not count, since they go on for as long as the keyset exists.
func checkUnused(u *admin.Usage, k *admin.KeysetInfo, since time.Time) error {
	const remedy = "check the list, or shorten --unused-for"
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
		return fmt.Errorf("skipped, since too few members can tell whether it is in use; no complete record from %s; shorten --unused-for if you are sure", strings.Join(silent, ", "))
	}
	return nil
}
