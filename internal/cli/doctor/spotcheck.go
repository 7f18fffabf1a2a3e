package doctor

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/protocol"
)

// probesAtOnce is half of the requests that a node accepts from a client by default.
const probesAtOnce = 64

// A probe is the doctor's own spot check of one keyset.
type probe struct {
	keyset string
	spare  bool // the keyset has more than t members
	result inner.CheckResult
	err    error
}

// probeAll checks the usable tae1 keysets under which some node lets the client encrypt.
func probeAll(ctx context.Context, c *client.Client, nodes []client.NodeStatus, faults map[string]error) (probes []probe) {
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		if k, ok := encryptable(nodes, name); ok && faults[name] == nil {
			probes = append(probes, probe{keyset: name, spare: k.N > k.T})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	var group sync.WaitGroup
	slots := make(chan struct{}, probesAtOnce)
	for i := range probes {
		if p := &probes[i]; p.spare {
			slots <- struct{}{}
			group.Go(func() {
				p.result, p.err = inner.Of(c).Probe(ctx, p.keyset)
				<-slots
			})
		}
	}
	group.Wait()
	return probes
}

// encryptable returns a tae1 keyset as reported by a node that lets the client encrypt under it.
func encryptable(nodes []client.NodeStatus, name string) (found client.KeysetStatus, ok bool) {
	for _, n := range nodes {
		if !slices.Contains(n.Rights[name], rights.Encrypt) {
			continue
		}
		for _, k := range n.Keysets {
			if k.Name != name || k.Suite != protocol.SuiteTAE1.String() {
				continue
			}
			if k.N > k.T { // one node's word must not prevent the check
				return k, true
			}
			found, ok = k, true
		}
	}
	return found, ok
}

// spotChecks fails only for a disagreement. Whatever else prevents a check is a choice of the
// operators, or has a finding of its own.
func (r *Report) spotChecks(probes []probe) {
	for _, p := range probes {
		check := "spot check " + p.keyset
		switch {
		case !p.spare:
			r.ok(check, "none is possible, since the keyset needs all its members")
		case p.result == inner.CheckAgreed:
			r.ok(check, "the members agree on a test encryption")
		case p.result == inner.CheckDisputed:
			r.fail(check, "inspect these nodes, repair or replace the faulty one, and run `tae-node keyset rotate "+nameInCommand(p.keyset)+"`",
				"%v; new objects may never decrypt", p.err)
		case p.result == inner.CheckLimited:
			r.ok(check, "skipped: under its daily limit, this client checks only its first request; encryption_checks: spot overrides that")
		case p.result == inner.CheckOutdated:
			r.ok(check, "skipped: until the nodes are upgraded, this client checks only its first request and busy periods")
		case p.result == inner.CheckIncomplete:
			r.ok(check, "not completed: no spare member responded")
		}
	}
}
