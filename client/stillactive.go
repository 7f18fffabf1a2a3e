package client

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/tae/tae/protocol"
)

// stillActive reports whether the members confirm that cert is their newest certificate, without
// fetching those of all live epochs. It waits for as many as askCertificates does with overlap.
// One member that says anything else makes it false, and the caller then asks in full.
func (c *Client) stillActive(ctx context.Context, cert *protocol.Certificate) bool {
	if at := c.activeRefused.Load(); at != nil && time.Since(*at) < shortQueryInterval {
		return false
	}
	agree, differs := 0, false
	c.askAll(ctx, c.places(cert), protocol.KeysetsRequest(cert.Name, math.MaxUint16), cert.T, func(_ int, answer []byte) (bool, error) {
		certs, err := protocol.ParseKeysetsAnswer(answer)
		if errors.Is(kindOf(err), ErrEpoch) { // a node of an earlier release
			c.activeRefused.Store(new(time.Now()))
		}
		if differs = !slices.ContainsFunc(certs, cert.Equal); !differs {
			agree++
		}
		return differs || agree >= overlap(cert), err
	})
	return !differs && agree >= cert.T
}
