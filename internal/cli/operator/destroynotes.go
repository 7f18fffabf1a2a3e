package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
)

// describe shows what still uses the epochs that will get the order. It returns the members' usage by
// keyset, as far as they have given it.
func (d Destruction) describe(ctx context.Context, out *KeysetNotes, targets []admin.Target) (map[string]*admin.Usage, error) {
	defer out.Flush()
	if d.Order.Cancel || len(targets) == 0 {
		return nil, nil
	}
	status, err := admin.ArchiveStatus(ctx, d.Dir)
	if err != nil {
		return nil, err
	}
	rows, epochs := rowsByName(status.Keysets), map[string][]uint16{}
	for _, t := range targets {
		epochs[t.Keyset] = append(epochs[t.Keyset], t.Epoch)
	}

	usages, done := map[string]*admin.Usage{}, 0
	progress := bulk.Progress(d.Notes, "asking the members")
	admin.AskUsages(ctx, d.Dir, keysetsOf(targets), func(t admin.Target, u *admin.Usage, err error) {
		done++
		progress(done, len(epochs))
		if d.Held { // its question describes them
			usages[t.Keyset] = u
			return
		}

		if !d.Named() {
			out.heading(t.Keyset)
		}
		d.describeEpochs(out, rows[t.Keyset], epochs[t.Keyset])
		if err == nil && !d.atOnce() { // the order reports the same errors
			WarnAboutStores(out, u)
		}
	})
	return usages, ctx.Err()
}

// describeEpochs shows the state of the epochs. rows is their keyset's part of admin.ArchiveStatus.
func (d Destruction) describeEpochs(out *KeysetNotes, rows []admin.KeysetInfo, epochs []uint16) {
	for _, k := range rows {
		if !slices.Contains(epochs, k.Epoch) || !k.Serving {
			continue
		}
		if d.atOnce() { // otherwise nothing is asked, and the result shows it
			fmt.Fprintf(d.Terminal.Out, "epoch %d: %s\n", k.Epoch, RecentUse(&k))
		}
		showArchive(out, &k)
		if k.Destruction != nil && k.Destruction.State != admin.DestructionScheduled {
			out.Warnf(k.Name, "the destruction of epoch %d was %v", k.Epoch, k.Destruction)
		}
		laterEra := func(o admin.KeysetInfo) bool { return o.ID == k.ID && o.Serving && o.Epoch > k.LastEpoch }
		if slices.ContainsFunc(rows, laterEra) {
			out.Warnf(k.Name, "epoch %d is in an earlier era, which layered and lattice objects cannot have left by token; "+
				"run `tae-client rotate --reencrypt` and `tae-client rotate --check` first", k.Epoch)
		}
	}
}

// RecentUse describes how much an epoch was used lately.
func RecentUse(k *admin.KeysetInfo) string {
	if k.Uses == 0 {
		return "no request under it since this node started"
	}
	return fmt.Sprintf("%d requests under it since this node started, the last one %v ago", k.Uses,
		time.Since(time.Unix(k.LastUse, 0)).Round(time.Second))
}

// showArchive says who will archive an epoch that is about to be destroyed.
func showArchive(out *KeysetNotes, k *admin.KeysetInfo) {
	switch a := k.Archive; {
	case a == nil:
		out.Warnf(k.Name, "no member is known to archive epoch %d, so its destruction is final", k.Epoch)
	case a.Holders < k.T:
		out.Warnf(k.Name, "epoch %d will be %s", k.Epoch, a.Describe(k.T))
	default:
		out.notef(k.Name, "epoch %d will be %s", k.Epoch, a.Describe(k.T))
	}
}

// WarnAboutStores shows the stores in doubt, and where the inventories do not fit the writers.
func WarnAboutStores(out *KeysetNotes, u *admin.Usage) {
	for _, s := range u.Stores {
		if s.Doubt != "" {
			out.Warnf(u.Keyset, "%s", s.Doubt)
		}
	}
	for _, r := range u.Reports {
		if len(r.UnknownWriters) > 0 {
			out.Warnf(u.Keyset, "the inventory of %s lists unknown clients: %s", r.Reporter, strings.Join(r.UnknownWriters, ", "))
		}
	}
	if len(u.Unaccounted) > 0 {
		out.Warnf(u.Keyset, "writers unaccounted for: %s; %s", strings.Join(u.Unaccounted, ", "), storereport.UnaccountedAdvice)
	}
}
