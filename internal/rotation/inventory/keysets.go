package inventory

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/sdk/inner"
)

// keysetsAtOnce stays well below a node's limit of requests per client.
const keysetsAtOnce = 16

// HasPattern reports whether the inventory is for all keysets whose names have a prefix.
func (inv *Inventory) HasPattern() bool { return strings.HasSuffix(inv.Keyset, config.AnyKeyset) }

// keysets returns the inventory's keysets. A pattern covers disabled ones only for CheckNoneLeft.
// That includes those that only an outage keeps from counting as disabled: a report to a member that
// is to follow the others would hold their deletion.
func (inv *Inventory) keysets(ctx context.Context, c *client.Client, o Options) (map[string]inner.Listed, error) {
	if !inv.HasPattern() {
		return inv.namedKeyset(ctx, c, o)
	}
	listing, err := inner.Of(c).List(ctx, inner.StatusScope{RefusedWithin: o.refusedWithin})
	if err != nil {
		return nil, err
	}
	claims := slices.DeleteFunc(listing.Claims, func(claim inner.Claim) bool { return !config.Covers(inv.Keyset, claim.Keyset) })
	if len(claims) > 0 && o.Warn != nil {
		o.Warn(fmt.Errorf("%v; `tae-client status` lists all such claims", claims[0]))
	}
	maps.DeleteFunc(listing.Keysets, func(name string, k inner.Listed) bool {
		return !config.Covers(inv.Keyset, name) || (k.Disabled || k.OutOfUse) && !o.noneLeft
	})
	if len(listing.Keysets) == 0 {
		return nil, fmt.Errorf("%w: no enabled keyset on which this client has a right matches %s", client.ErrUnknownKeyset, inv.Keyset)
	}
	return listing.Keysets, nil
}

// namedKeyset is keysets for an inventory without a pattern. Its reports spare no member, so the result
// has only Epoch and Refused.
func (inv *Inventory) namedKeyset(ctx context.Context, c *client.Client, o Options) (map[string]inner.Listed, error) {
	scope := inner.StatusScope{Keysets: []string{inv.Keyset}, RefusedWithin: o.refusedWithin}
	listing, err := inner.Of(c).List(ctx, scope)
	listed := listing.Keysets[inv.Keyset]
	if err == nil && listed.Epoch > 0 {
		return map[string]inner.Listed{inv.Keyset: {Epoch: listed.Epoch, Refused: listed.Refused}}, nil
	}

	info, err := c.Keyset(inv.Keyset).Info(ctx) // its error says why no status has the keyset as active
	if err != nil {
		return nil, err
	}
	return map[string]inner.Listed{inv.Keyset: {Epoch: info.Epoch}}, nil
}

// within returns the summaries of the keysets, which then spare the members that have disabled
// them: a report would hold the deletion there.
func (all Summaries) within(keysets map[string]inner.Listed) (kept Summaries) {
	for _, s := range all {
		if k, ok := keysets[s.Keyset]; ok {
			s.disabledAt, s.pending = k.DisabledAt, k.Pending
			kept = append(kept, s)
		}
	}
	return kept
}
