package client

import (
	"errors"
	"slices"

	"github.com/tae/tae/internal/sdk/knownkeysets"
)

func isConflict(err error) bool {
	_, conflict := errors.AsType[*knownkeysets.ConflictError](err)
	return conflict
}

// acceptRecreated renews the record of a keyset that was created again under its name. It reports
// whether a certificate that the records refused is admitted now, also by another caller's doing.
// A client that holds the former keyset keeps it, since its operations may be under way.
func (c *Client) acceptRecreated(name string, s *showing) bool {
	if len(s.refused) == 0 {
		return false
	}
	if c.certs.known(name) == nil {
		cert, err := c.records.Renew(name, slices.Concat(s.admitted, s.refused))
		if cert != nil {
			c.membership.log.Warn("accepted a keyset that was created again under its name; it cannot decrypt the objects of the former one",
				"keyset", name, "id", cert.Keyset.String())
			c.warnUnrecorded(err)
		}
	}
	return slices.ContainsFunc(s.refused, func(claim knownkeysets.Claim) bool { return !c.outdated(claim.Cert) })
}
