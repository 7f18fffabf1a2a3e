// Package members lets a feature send its own requests to the members of a keyset through
// a client. Package client supplies the implementation, and so neither exports its
// connections and key nor links the feature.
package members

import (
	"context"

	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig"
)

// A Group is the members of one epoch, numbered from 1 as in its certificate. It is safe
// for concurrent use.
type Group interface {
	Certificate() *protocol.Certificate
	Name(node int) string
	// Call returns the whole response, or a refusal as a *protocol.Refusal.
	Call(ctx context.Context, node int, req []byte) ([]byte, error)
	// Sign signs with the client's key.
	Sign(label string, digest [32]byte) [sig.Size]byte
	// NoQuorum returns the *client.QuorumError for the members' errors, in their order.
	NoQuorum(need int, errs []error) error
}

// A Client is a *client.Client, which this package cannot import.
type Client interface{ PublicKey() [32]byte }

// With calls f with the members of an epoch; 0 is the active one. If f fails by NoQuorum
// because the certificate is outdated, it is called again with the newer one.
var With func(ctx context.Context, c Client, keyset string, epoch uint16, f func(Group) error) error

// Denied reports whether a node has the keyset with this ID and denies the client decryption
// under it. A node's status does not tell, because it omits such keysets.
var Denied func(ctx context.Context, c Client, keyset protocol.KeysetID) bool
