package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/margin"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/internal/cluster/selection"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/sdk/inner"
)

// This file decides whether the agent could serve, which does not mean that every keyset can be used.

// candidatesAtOnce is how many keysets a search for a usable one asks about in one round.
const candidatesAtOnce = 16

// A healthCheck is one run. Its caller holds health.mu.
type healthCheck struct {
	a       *Agent
	cl      *client.Client
	hurried bool              // see inner.StatusScope
	gaps    map[string]string // see health
}

// check returns why the agent could not serve, or nil.
func (a *Agent) check(ctx context.Context, hurried bool) error {
	cl, release := a.live.Acquire()
	defer release()
	h := &healthCheck{a: a, cl: cl, hurried: hurried, gaps: map[string]string{}}
	defer func() { a.health.gaps = h.gaps }()
	if len(a.cfg.Keysets) == 0 {
		return h.checkUsed(ctx)
	}
	names, patterns := a.cfg.served()
	keysets, err := h.examine(ctx, a.encryptingKeysets(names))
	// An erasure is no outage while the agent has something else to serve. An unknown or denied name is one.
	others := slices.DeleteFunc(slices.Clone(keysets), examined.WithdrawnByMembers)
	if len(others) > 0 || len(patterns) > 0 {
		keysets = others
	}
	for _, k := range keysets {
		err = cmp.Or(err, k.fault)
	}
	for _, pattern := range patterns {
		if err == nil {
			err = h.checkPattern(ctx, pattern)
		}
	}
	return err
}

// checkUsed requires every keyset that was used to be usable, unless the nodes have withdrawn it. If
// none remains, any keyset will do.
func (h *healthCheck) checkUsed(ctx context.Context) error {
	keysets, err := h.examine(ctx, h.a.usedKeysets())
	usable := false
	for _, k := range keysets {
		if k.Withdrawn() {
			h.a.forget(k.name)
			continue
		}
		err = cmp.Or(err, k.fault)
		usable = true
	}
	if err != nil || usable {
		return err
	}
	disabled, err := h.search(ctx, config.AnyKeyset)
	if err == nil && disabled {
		return errors.New("every keyset that this client may use is disabled")
	}
	return err
}

// checkPattern requires one usable keyset under a pattern. The one that passed last time is tried
// first, so that the cost does not grow with their number.
func (h *healthCheck) checkPattern(ctx context.Context, pattern string) error {
	if last := h.a.health.examples[pattern]; last != "" {
		keysets, err := h.examine(ctx, []string{last})
		switch {
		case err != nil:
			return err
		case keysets[0].Withdrawn():
			delete(h.a.health.examples, pattern)
		case keysets[0].fault == nil:
			return nil
		}
	}
	_, err := h.search(ctx, pattern)
	return err
}

// search looks for a usable keyset under a pattern. If there is none that should be usable, a right
// under the pattern is enough, so that the first one can be created. It then also reports whether
// some are disabled.
func (h *healthCheck) search(ctx context.Context, pattern string) (disabled bool, err error) {
	listing, err := inner.Of(h.cl).List(ctx, inner.StatusScope{Hurried: h.hurried})
	if err != nil {
		return false, err
	}
	var candidates []string
	for _, name := range slices.Sorted(maps.Keys(listing.Keysets)) {
		switch {
		case !config.Covers(pattern, name):
		case listing.Keysets[name].Disabled:
			disabled = true
		default:
			candidates = append(candidates, name)
		}
	}
	var fault error
	for names := range slices.Chunk(candidates, candidatesAtOnce) {
		keysets, err := h.examine(ctx, names)
		if err != nil {
			return false, err
		}
		for _, k := range keysets {
			switch {
			case k.Withdrawn():
			case k.fault == nil:
				h.a.health.examples[pattern] = k.name
				return false, nil
			case !k.BeingCreated():
				fault = cmp.Or(fault, k.fault)
			}
		}
	}
	if fault == nil && !inner.Of(h.cl).GrantedUnder(ctx, pattern) {
		fault = fmt.Errorf("too few nodes grant this client a right under %s", pattern)
	}
	return disabled, fault
}

// An examined keyset has its state, and why the agent cannot use it, if so.
type examined struct {
	inner.KeysetState
	name  string
	fault error
}

// examine asks for the states of keysets, and for the client's rights under them.
func (h *healthCheck) examine(ctx context.Context, all []string) (keysets []examined, err error) {
	for names := range slices.Chunk(all, selection.MaxNames) {
		nodes, states, err := inner.Of(h.cl).States(ctx, inner.StatusScope{Keysets: names, Hurried: h.hurried})
		if err != nil {
			return nil, err
		}
		margins := margin.All(nodes)
		for _, name := range names {
			k := examined{states[name], name, errorOf(name, states[name])}
			if k.State == serving.StateActive {
				k.fault = h.checkRights(name, margins[name])
			}
			keysets = append(keysets, k)
		}
	}
	return keysets, nil
}

// checkRights faults a keyset without a quorum to encrypt or decrypt, and logs which nodes lack a right.
func (h *healthCheck) checkRights(keyset string, m margin.Margin) error {
	gaps := m.Gaps()
	if gaps == "" {
		return nil
	}
	if h.gaps[keyset] = gaps; gaps != h.a.health.gaps[keyset] {
		h.a.log.Warn("members disagree about this client's rights", "keyset", keyset, "margin", m.Spare, "detail", gaps)
	}
	// Rewrapping can wait, and a failed readiness probe would stop all other requests.
	if slices.ContainsFunc(m.Short, func(right string) bool { return right != rights.Rotate }) {
		return fmt.Errorf("%w: keyset %s: %s", client.ErrQuorum, keyset, gaps)
	}
	return nil
}

// served splits Config.Keysets.
func (c *Config) served() (names, patterns []string) {
	for _, entry := range c.Keysets {
		if strings.HasSuffix(entry, config.AnyKeyset) {
			patterns = append(patterns, entry)
		} else {
			names = append(names, entry)
		}
	}
	return names, patterns
}

// neededKeysets returns the keysets whose margins are exported: those that health depends on. One
// keyset stands for each pattern.
func (a *Agent) neededKeysets() (keysets []string, configured bool) {
	if len(a.cfg.Keysets) == 0 {
		return a.usedKeysets(), false
	}
	names, patterns := a.cfg.served()
	keysets = a.encryptingKeysets(names)
	if len(patterns) > 0 {
		a.sealed(context.Background()) // replaces an example that was withdrawn
		a.health.mu.Lock()
		defer a.health.mu.Unlock()
		keysets = slices.AppendSeq(keysets, maps.Values(a.health.examples))
	}
	return slices.Compact(slices.Sorted(slices.Values(keysets))), true
}

func (a *Agent) usedKeysets() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(maps.Keys(a.known))
}

// forget makes a keyset count as never used.
func (a *Agent) forget(keyset string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.known, keyset)
}
