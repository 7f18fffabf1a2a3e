package trust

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
func (v *View) acceptRecreated(name string, s *showing) bool {
	if len(s.refused) == 0 {
		return false
	}
	if v.Certs.Known(name) == nil {
		cert, err := v.records.Renew(name, slices.Concat(s.admitted, s.refused))
		if cert != nil {
			v.warnings.Warn("accepted a keyset that was created again under its name; it cannot decrypt the objects of the former one",
				"keyset", name, "id", cert.Keyset.String())
			v.warnUnrecorded(err)
		}
	}
	return slices.ContainsFunc(s.refused, func(claim knownkeysets.Claim) bool { return !v.outdated(claim.Cert) })
}
