package client

import (
	"context"
	"errors"
	"slices"

	"github.com/tae/tae/internal/cluster/description"
	"github.com/tae/tae/internal/sdk/quorum"
	"github.com/tae/tae/internal/sdk/trust"
	"github.com/tae/tae/protocol"
)

// reportInvalid reports the invalid responses of a tae3 round that has ended. certs are those under which they
// were verified, and all have the same members. replaced says that the client has since given one of them up.
//
// Unless t responses are valid, the fault may be the client's: restored nodes may have other shares under the
// same numbers. So it asks them first (docs/spec/running-clients.md).
func (c *Client) reportInvalid(ctx context.Context, members *quorum.Collector, certs []*protocol.Certificate) (replaced bool) {
	lies := liesOf(members.Failures())
	if len(lies) == 0 {
		return false
	}
	if members.Responded().Size() >= certs[0].T {
		for node, lie := range lies {
			c.accuse(certs[0], node, lie.Reason, lie.Evidence)
		}
		return false
	}

	// In the background, or an operation that has used up its time would lose the evidence.
	done, own := make(chan bool, 1), slices.Clone(certs)
	c.checker.InBackground(func() { done <- c.accuseAfterCensus(context.WithoutCancel(ctx), own, lies) })
	select {
	case replaced = <-done:
	case <-ctx.Done():
	}
	return replaced
}

// liesOf returns those of the members' failures that are invalid responses.
func liesOf(failures map[int]error) (lies map[int]*protocol.LieError) {
	for node, err := range failures {
		if lie, ok := errors.AsType[*protocol.LieError](err); ok {
			if lies == nil {
				lies = map[int]*protocol.LieError{}
			}
			lies[node] = lie
		}
	}
	return lies
}

func (c *Client) accuseAfterCensus(ctx context.Context, certs []*protocol.Certificate, lies map[int]*protocol.LieError) (replaced bool) {
	var censuses []*trust.Census
	for _, cert := range certs {
		census := c.view.Recheck(ctx, cert)
		censuses = append(censuses, census)
		replaced = replaced || census.Replaced
	}
	for node, lie := range lies {
		evidence, excused := lie.Evidence, false
		for _, census := range censuses {
			excused = excused || census.Excuses(node)
			if !census.Convicts(node) {
				evidence = nil
			}
		}
		if !excused {
			c.accuse(certs[0], node, lie.Reason, evidence)
		}
	}
	return replaced
}

// accuse logs the invalid response of a member of cert, and passes on the evidence, which may be nil.
func (c *Client) accuse(cert *protocol.Certificate, node int, reason string, evidence *protocol.Evidence) {
	name := c.view.Name(c.view.Places(cert)[node-1])
	c.checker.Alarm(cert, []string{name}, "invalid response from a node", "node", name, "reason", reason, "evidence", evidence != nil)
	if evidence != nil && c.opts.evidence != nil && !description.Is(evidence.Certificate()) {
		c.opts.evidence(Evidence{Node: name, Reason: reason, Bundle: evidence.Append(nil)})
	}
}
