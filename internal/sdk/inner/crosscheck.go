package inner

import (
	"fmt"

	"github.com/tae/tae/protocol"
)

// CanCrossCheck returns an error if a keyset of n members with threshold t is too small to
// detect an invalid response to an encryption. Under tae1 that takes 2t-1 responses; under
// tae3 each response carries a proof. Callers add the remedy and their own kind of error.
func CanCrossCheck(keyset, suite string, t, n int) error {
	if need := 2*t - 1; suite == protocol.SuiteTAE1.String() && n < need {
		return fmt.Errorf("cross-checking needs 2t-1 = %d nodes, but keyset %s has %d", need, keyset, n)
	}
	return nil
}
