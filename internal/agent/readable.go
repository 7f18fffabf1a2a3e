package agent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/internal/sdk/inner"
)

// readableEvery is the time between two checks of the keysets of Config.Keys, and the limit of one.
const readableEvery = 30 * time.Second

// WatchKeys warns of each keyset of Config.Keys under which the agent cannot decrypt, until ctx ends.
// Otherwise that would show only once another replica writes under it. It goes by the nodes' status,
// because a trial decryption would hold the keyset's deletion. Call it at most once, after EnableMetrics.
func (a *Agent) WatchKeys(ctx context.Context) {
	if len(a.cfg.Keys) == 0 {
		return
	}
	export := a.metrics.WatchKeysets()
	warned := map[string]bool{}
	for {
		faults := a.readFaults(ctx)
		if ctx.Err() != nil {
			return
		}
		for name, fault := range faults {
			switch {
			case fault != nil && !warned[name]:
				a.log.Warn("cannot decrypt under a keyset of --key-keysets; check its name and this client's rights, or remove it", "keyset", name, "error", fault)
			case fault == nil && warned[name]:
				a.log.Info("can decrypt again", "keyset", name)
			}
			warned[name] = fault != nil
			export(name, fault != nil)
		}
		if !ctxio.Sleep(ctx, readableEvery) {
			return
		}
	}
}

// readFaults returns, for each keyset of Config.Keys, why decryption would fail, or nil.
func (a *Agent) readFaults(ctx context.Context) map[string]error {
	var names []string
	for _, key := range a.cfg.Keys {
		names = append(names, key.Keyset)
		names = append(names, key.AlsoDecrypt...)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	ctx, cancel := context.WithTimeout(ctx, readableEvery)
	defer cancel()
	cl, release := a.live.Acquire()
	defer release()
	nodes, faults, _ := inner.Of(cl).Check(ctx, inner.StatusScope{Keysets: names}) // it fails only when the client is closed
	for name, fault := range faults {
		if fault == nil {
			faults[name] = checkDecryptRight(ctx, cl.Keyset(name), nodes)
		}
	}
	return faults
}

// checkDecryptRight takes the threshold from the certificate, so that no single node decides.
func checkDecryptRight(ctx context.Context, k *client.Keyset, nodes []client.NodeStatus) error {
	info, err := k.Info(ctx)
	if err != nil {
		return err
	}
	granting := 0
	for _, n := range nodes {
		holds := slices.ContainsFunc(n.Keysets, func(s client.KeysetStatus) bool { return s.ID == info.ID })
		grants := n.Rights == nil || slices.Contains(n.Rights[k.Name()], rights.Decrypt) // early versions do not say
		if holds && grants {
			granting++
		}
	}
	if granting < info.T {
		return fmt.Errorf("%w: %d members let this client decrypt, %d are needed", client.ErrDenied, granting, info.T)
	}
	return nil
}
