package checks

import (
	"context"
	"maps"
	"sync"

	"github.com/tae/tae/internal/cluster/capability"
	"github.com/tae/tae/internal/cluster/fullchecks"
	"github.com/tae/tae/internal/sdk/quorum"
	"github.com/tae/tae/protocol"
)

// A requirement names the members of an epoch in which the client was made to cross-check.
type requirement struct {
	members   [][32]byte
	threshold int
}

// requiredByNode has, by the key of each node that has responded, the keysets under which it requires full checks.
type requiredByNode map[[32]byte]map[protocol.KeysetID]bool

// isDropped reports whether the members no longer require full checks under a keyset.
func (r requirement) isDropped(keyset protocol.KeysetID, responses requiredByNode) bool {
	var requiring, allowing int
	for _, key := range r.members {
		keysets, responded := responses[key]
		switch {
		case keysets[keyset]:
			requiring++
		case responded:
			allowing++
		}
	}

	// Fewer may all be Byzantine.
	if allowing < r.threshold {
		return false
	}
	// A member that still requires the checks would refuse requests, so they stay while they are possible.
	// Beyond that, fewer than t members must not keep the client from encrypting.
	return requiring == 0 || requiring+allowing < fullchecks.Quorum(r.threshold)
}

// RecheckRequired asks the members whether they still require full checks, and ends those that they have dropped.
// The checks go on meanwhile. It waits at most quorum.CrossCheckWait, and sends nothing if no checks were required.
func (c *Checker) RecheckRequired(ctx context.Context) {
	c.findings.mu.Lock()
	required := maps.Clone(c.findings.required)
	c.findings.mu.Unlock()
	if len(required) == 0 {
		return
	}

	responses := c.askRequired(ctx)

	c.findings.mu.Lock()
	defer c.findings.mu.Unlock()
	for epoch, r := range required {
		if r.isDropped(epoch.keyset, responses) {
			delete(c.findings.required, epoch)
		}
	}
}

// askRequired asks each listed node once, however many keysets the client uses.
func (c *Checker) askRequired(ctx context.Context) requiredByNode {
	ctx, cancel := context.WithTimeout(ctx, quorum.CrossCheckWait)
	defer cancel()

	responses := requiredByNode{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, place := range c.cfg.View.Listed() {
		asking.Go(func() {
			node, err := capability.Ask(ctx, c.cfg.Transport(), place)
			if err != nil {
				return
			}
			list, err := fullchecks.List(ctx, c.cfg.Transport(), place, node)
			if err != nil {
				return
			}

			keysets := map[protocol.KeysetID]bool{}
			for _, id := range list {
				keysets[id] = true
			}
			mu.Lock()
			defer mu.Unlock()
			responses[c.cfg.View.Key(place)] = keysets
		})
	}
	asking.Wait()
	return responses
}
