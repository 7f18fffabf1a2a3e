package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/sdk/fanout"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/sdk/quorum"
	"github.com/tae/tae/internal/sdk/trust"
	"github.com/tae/tae/protocol"
)

// Check is Status, and also reports by name whether this client can use each keyset. A nil
// entry means that the client accepts the keyset's certificate and that t of its members say
// they serve the same epoch. Check uses no key share, so it tests neither individual rights nor limits.
//
// Without names it checks the keysets that any node reports as active, except those that are
// denied to this client or that neither a certificate nor t nodes confirm,
// and adds the state "denied by policy" for single members that deny one.
// Unless ctx has a deadline, the client's timeout applies to each keyset; after 64 have timed out,
// the rest fail at once. It asks once more if the node list has changed, or if a keyset that fails
// is being created. It is safe for concurrent use.
func (c *Client) Check(ctx context.Context, names ...string) (nodes []NodeStatus, keysets map[string]error, err error) {
	return c.check(ctx, inner.StatusScope{}, names)
}

func (c *Client) check(ctx context.Context, scope inner.StatusScope, names []string) (nodes []NodeStatus, keysets map[string]error, err error) {
	for again, early := true, false; ; again = false {
		r := c.view.Roster()
		latest, err := c.status(ctx, scope)
		if err != nil {
			return nil, nil, err
		}
		faults := c.checkKeysets(ctx, latest, names)
		if early && ctx.Err() != nil { // the second round would blame every node
			return nodes, keysets, nil
		}
		nodes, keysets = latest, faults
		// Members complete a new keyset one after another, so statuses from that moment show no quorum.
		creating := func(k KeysetStatus) bool {
			return faults[k.Name] != nil && k.Epoch == 1 && keystate.Parse(k.State).Generating()
		}
		early = slices.ContainsFunc(nodes, func(n NodeStatus) bool { return slices.ContainsFunc(n.Keysets, creating) })
		if !again || c.view.Roster() == r && !early {
			return nodes, keysets, nil
		}
	}
}

func (c *Client) checkKeysets(ctx context.Context, nodes []NodeStatus, names []string) map[string]error {
	all := len(names) == 0
	if all {
		c.markClaims(ctx, nodes)
		names = activeKeysets(nodes)
	}
	errs, denials := make([]error, len(names)), make([][]NodeResult, len(names))
	reports := reportsOf(nodes)
	listed := listedNames(nodes)
	fanout.Each(ctx, len(names), c.opts.timeout, func(ctx context.Context, i int) {
		errs[i] = c.checkServed(ctx, reports, names[i])
		if cert := c.view.Certs.Known(names[i]); all && cert != nil {
			denials[i] = c.denials(ctx, listed, c.view.Places(cert), names[i])
		}
	})
	keysets := map[string]error{}
	for i, name := range names {
		if !all || !errors.Is(errs[i], ErrDenied) {
			keysets[name] = errs[i]
		}
		for _, denial := range denials[i] {
			cert, n := c.view.Certs.Known(name), &nodes[slices.IndexFunc(nodes, func(n NodeStatus) bool { return n.Index == denial.Index })]
			n.Keysets = append(n.Keysets, KeysetStatus{Name: name, ID: cert.Keyset.String(), Suite: cert.Suite.String(), N: cert.N, T: cert.T,
				Epoch: int(cert.Epoch), Attempt: int(cert.Attempt), State: keystate.Denied.String()})
		}
	}
	return keysets
}

// listedNames returns the keysets in the status of each node that responded, by place.
func listedNames(nodes []NodeStatus) map[int]map[string]bool {
	listed := map[int]map[string]bool{}
	for _, n := range nodes {
		if n.Err != nil {
			continue
		}
		listed[n.Index] = map[string]bool{}
		for _, k := range n.Keysets {
			listed[n.Index][k.Name] = true
		}
	}
	return listed
}

// denials returns the members whose status omits a keyset because this client has no right
// there. They would otherwise appear to have lost it.
func (c *Client) denials(ctx context.Context, listed map[int]map[string]bool, members []int, name string) []NodeResult {
	var omitting []int
	for _, place := range members {
		if names, responded := listed[place]; responded && !names[name] {
			omitting = append(omitting, place)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*quorum.Grace)
	defer cancel()
	results := c.askAll(ctx, omitting, protocol.KeysetsRequest(name, 0), len(omitting), func(_ int, answer []byte) (bool, error) {
		_, err := protocol.OpenAnswer(answer)
		return false, err
	})
	return slices.DeleteFunc(results, func(n NodeResult) bool { return kindOf(n.Err) != ErrDenied })
}

// activeKeysets returns the names that any node reports as active. Those that more nodes report come
// first, so that keysets whose members hang do not fail the others.
func activeKeysets(nodes []NodeStatus) []string {
	votes := map[string]int{}
	for _, n := range nodes {
		voted := map[string]bool{}
		for i, k := range n.Keysets {
			if protocol.IsActive(k.State) && !inner.Of(&n).Claims[i] && !voted[k.Name] {
				voted[k.Name] = true
				votes[k.Name]++
			}
		}
	}
	return slices.SortedFunc(maps.Keys(votes), func(a, b string) int { return cmp.Or(votes[b]-votes[a], cmp.Compare(a, b)) })
}

func (c *Client) checkServed(ctx context.Context, reports map[int]serving.Report, name string) error {
	if err := protocol.CheckName(name); err != nil {
		return err
	}
	if c.servesKnownEpoch(reports, name) {
		return nil
	}
	cert, err := c.askQuorumForCertificate(ctx, name)
	if err != nil {
		return err
	}
	// The epoch may have changed since the nodes reported their status, so it need not be the certificate's.
	own := c.ofMembers(reports, cert)
	members := serving.Of(serving.Current(cert.Keyset.String(), own), own)
	count := members.Count(serving.Serves)
	switch {
	case count >= cert.T:
		return nil
	case members.Stopped(cert.N, cert.T):
		return fmt.Errorf("%w: keyset %s is disabled", ErrDenied, name)
	}
	return fmt.Errorf("%w: %d members serve keyset %s, %d are needed", ErrQuorum, count, name, cert.T)
}

// servesKnownEpoch reports whether t members serve the epoch of the certificate that the client has.
func (c *Client) servesKnownEpoch(reports map[int]serving.Report, name string) bool {
	held := c.view.Certs.Known(name)
	if held == nil {
		return false
	}
	epoch := serving.Epoch{Keyset: held.Keyset.String(), Number: int(held.Epoch), Attempt: int(held.Attempt)}
	return serving.Of(epoch, c.ofMembers(reports, held)).Count(serving.Serves) >= held.T
}

func (c *Client) askQuorumForCertificate(ctx context.Context, name string) (*protocol.Certificate, error) {
	const several = 2 // any value above 1 requires t nodes to show a certificate
	return c.view.AskCertificates(ctx, name, several, trust.Threshold)
}

// reportsOf parses the nodes' statuses, and returns them by place.
func reportsOf(nodes []NodeStatus) map[int]serving.Report {
	return reportsBy(nodes, func(k KeysetStatus) string { return k.ID })
}

// reportsBy is reportsOf with another way to identify an entry's keyset.
func reportsBy(nodes []NodeStatus, identify func(KeysetStatus) string) map[int]serving.Report {
	reports := map[int]serving.Report{}
	for _, n := range nodes {
		entries := make([]serving.Entry, len(n.Keysets))
		for i, k := range n.Keysets {
			epoch := serving.Epoch{Keyset: identify(k), Number: k.Epoch, Attempt: k.Attempt}
			entries[i] = serving.Entry{Epoch: epoch, State: keystate.Parse(k.State), Text: k.State, T: k.T}
		}
		r := serving.NewReport(n.Name, entries)
		r.Silent = n.Err != nil
		reports[n.Index] = r
	}
	return reports
}

// ofMembers returns the reports of a certificate's members.
func (c *Client) ofMembers(reports map[int]serving.Report, cert *protocol.Certificate) (list []serving.Report) {
	for _, place := range c.view.Places(cert) {
		list = append(list, reports[place])
	}
	return list
}

// Record implements inner.Group, for a keyset that Check has found usable.
func (g *memberGroup) Record() { g.c.view.Record(g.cert) }
