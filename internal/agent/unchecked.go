package agent

import (
	"context"
	"slices"

	"github.com/tae/tae/internal/cli/margin"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/fullchecks"
	"github.com/tae/tae/internal/sdk/inner"
)

// WarnOfUnchecked logs if the agent would encrypt without full checks, although nobody has chosen that.
// It asks the nodes once, and says nothing if they are down.
func (a *Agent) WarnOfUnchecked(ctx context.Context) {
	cl, release := a.live.Acquire()
	defer release()
	if !inner.Of(cl).ChecksUndecided {
		return
	}
	nodes, _ := cl.Status(ctx) // it fails only when the client is closed
	names, patterns := a.cfg.served()
	served := slices.Concat(a.encryptingKeysets(names), patterns)
	for remedy, keysets := range margin.Unchecked(margin.All(nodes)) {
		keysets = slices.DeleteFunc(keysets, func(name string) bool { return len(served) > 0 && !config.AnyCovers(served, name) })
		if len(keysets) > 0 {
			a.log.Warn(fullchecks.Risk, "keyset", keysets[0], "further_keysets", len(keysets)-1, "remedy", remedy)
		}
	}
}
