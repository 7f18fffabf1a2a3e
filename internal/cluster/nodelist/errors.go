package nodelist

import (
	"errors"
	"fmt"
)

// ErrOutdated marks a certificate with a member that the client does not list.
var ErrOutdated = errors.New("the client's node list may be outdated")

// A ThresholdError rejects a keyset of only some listed nodes, whose threshold is below the client's minimum.
type ThresholdError struct {
	Keyset          string
	T, N            int
	Listed, Minimum int
}

// Problem describes the keyset, without its name.
func (e *ThresholdError) Problem() string {
	return fmt.Sprintf("needs %d of %d nodes of a cluster of %d; this client takes no such keyset with a threshold below %d", e.T, e.N, e.Listed, e.Minimum)
}

// Remedy says how to accept the keyset.
func (e *ThresholdError) Remedy() string {
	return fmt.Sprintf("set min_threshold: %d in client.yaml, if no %[1]d nodes would collude to forge a keyset", e.T)
}

func (e *ThresholdError) Error() string {
	return fmt.Sprintf("client: keyset %s %s; %s", e.Keyset, e.Problem(), e.Remedy())
}
