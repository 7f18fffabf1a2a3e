package client

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/tae/tae/protocol"
)

// stillActive reports whether the nodes confirm that cert is their newest certificate, without
// fetching those of all live epochs. It asks and awaits the same nodes as askCertificates does with
// overlap: all of them unless all are members, since the keyset may have moved to others.
// One node that says anything else makes it false, and the caller then asks in full.
func (c *Client) stillActive(ctx context.Context, cert *protocol.Certificate) bool {
	if at := c.activeRefused.Load(); at != nil && time.Since(*at) < shortQueryInterval {
		return false
	}
	r, agree, differs := c.roster.Load(), 0, false
	c.askAll(ctx, r.listed, protocol.KeysetsRequest(cert.Name, math.MaxUint16), cert.T, func(_ int, answer []byte) (bool, error) {
		certs, err := protocol.ParseKeysetsAnswer(answer)
		switch kind := kindOf(err); {
		case kind == ErrEpoch: // a node of an earlier release
			c.activeRefused.Store(new(time.Now()))
		case !r.whole(cert) && (kind == ErrUnknownKeyset || kind == ErrDenied): // as a node that is no member says
			return false, err
		}
		if differs = !slices.ContainsFunc(certs, cert.Equal); !differs {
			agree++
		}
		return differs || r.whole(cert) && agree >= overlap(cert), err
	})
	return !differs && agree >= cert.T
}
