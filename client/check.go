package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tae/tae/protocol"
)

// checksInFlight bounds the keysets whose certificates Check fetches at once.
const checksInFlight = 64

// Check is Status, and also reports by name whether this client can use each keyset. A nil
// entry means that the client accepts the keyset's certificate and that t of its members say
// they serve it. Check uses no key share, so it tests neither individual rights nor limits.
//
// Without names it checks the keysets that any node reports as active, except those on which
// this client has no right. It is safe for concurrent use.
func (c *Client) Check(ctx context.Context, names ...string) (nodes []NodeStatus, keysets map[string]error, err error) {
	ctx, cancel, err := c.bound(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer cancel()
	for again := true; ; again = false {
		r := c.roster.Load()
		if nodes, err = c.Status(ctx); err != nil {
			return nil, nil, err
		}
		keysets = c.checkKeysets(ctx, nodes, names)
		if !again || c.roster.Load() == r {
			return nodes, keysets, nil
		}
	}
}

func (c *Client) checkKeysets(ctx context.Context, nodes []NodeStatus, names []string) map[string]error {
	all := len(names) == 0
	if all {
		names = activeKeysets(nodes)
	}
	errs := make([]error, len(names))
	var group sync.WaitGroup
	slots := make(chan struct{}, checksInFlight)
	for i, name := range names {
		slots <- struct{}{}
		group.Go(func() {
			errs[i] = c.checkServed(ctx, nodes, name)
			<-slots
		})
	}
	group.Wait()
	keysets := map[string]error{}
	for i, name := range names {
		if !all || !errors.Is(errs[i], ErrDenied) {
			keysets[name] = errs[i]
		}
	}
	return keysets
}

func activeKeysets(nodes []NodeStatus) (names []string) {
	for _, n := range nodes {
		for _, k := range n.Keysets {
			if protocol.IsActive(k.State) {
				names = append(names, k.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (c *Client) checkServed(ctx context.Context, nodes []NodeStatus, name string) error {
	if err := protocol.CheckName(name); err != nil {
		return err
	}
	if cert := c.certs.known(name); cert != nil && c.serving(nodes, cert, true) >= cert.T {
		return nil
	}
	const quorum = 2 // any value above 1 requires t nodes to show a certificate
	cert, err := c.askCertificates(ctx, name, quorum, threshold)
	if err != nil {
		return err
	}
	// The epoch may have changed since the nodes reported their status.
	if count := c.serving(nodes, cert, false); count < cert.T {
		return fmt.Errorf("%w: %d members serve keyset %s, %d are needed", ErrQuorum, count, name, cert.T)
	}
	return nil
}

// serving counts the members that report the certificate's keyset as active; with exact, under
// this very certificate.
func (c *Client) serving(nodes []NodeStatus, cert *protocol.Certificate, exact bool) (count int) {
	id, places := cert.Keyset.String(), c.places(cert)
	serves := func(k KeysetStatus) bool {
		return k.ID == id && protocol.IsActive(k.State) && (!exact || k.Epoch == int(cert.Epoch) && k.Attempt == int(cert.Attempt))
	}
	for _, n := range nodes {
		if slices.Contains(places, n.Index) && slices.ContainsFunc(n.Keysets, serves) {
			count++
		}
	}
	return count
}
