// Package capability decides whether a node supports a request. Clients and nodes of different
// releases work together, so whoever needs something that a release lacked asks here first:
//
//	node, err := capability.Ask(ctx, transport, place)
//	if err != nil {
//		return err // unknown: the node did not respond, or its response is invalid
//	}
//	if !node.Supports(capability.Operation(storereport.Op)) {
//		return errOldNode
//	}
//
// To add a capability:
//
//   - A new operation needs nothing here. A node lists every operation that it has a handler for,
//     and Operation makes a Feature of its code.
//   - A change to an existing operation needs an optional field in the response. The earlier ones are
//     in protocol.Capabilities, each with a Feature below. Add a new one to statement.go, which exports nothing
//     from the module.
//
// Capabilities are not signed. They decide what a node is asked, never what is trusted.
package capability

import (
	"context"
	"slices"
	"time"

	"github.com/tae/tae/protocol"
)

// A Feature is something that nodes of earlier releases lack. Pass it to Node.Supports.
type Feature func(*protocol.Capabilities) bool

// Operation is the feature of serving an operation.
func Operation(op protocol.Op) Feature {
	return func(c *protocol.Capabilities) bool { return slices.Contains(c.Operations, op) }
}

// Eras is the feature of entering a new era of a keyset.
func Eras(c *protocol.Capabilities) bool { return c.Eras }

// HeldTags is the feature of accepting short decrypt requests.
func HeldTags(c *protocol.Capabilities) bool { return c.HeldTags }

// Joint is the feature of resharing several live epochs together.
func Joint(c *protocol.Capabilities) bool { return c.Joint }

// Layered3 is the feature of serving layered objects under TAE3.
func Layered3(c *protocol.Capabilities) bool { return c.Layered3 }

// Places is the feature of using the fields that storereport.Report.Basic leaves out.
func Places(c *protocol.Capabilities) bool { return c.Places }

// A Transport sends a request to a node. It may return a refusal as the response or as the error.
type Transport interface {
	Call(ctx context.Context, node int, req []byte) ([]byte, error)
}

// A Node is what a node has said about itself.
type Node struct {
	stated *protocol.Capabilities // nil if the node predates the request for capabilities
	seeds  bool                   // it has fieldSeeds
	skew   time.Duration
}

// Ask asks a node for its capabilities. A node that predates the request supports no Feature, which
// is not an error. After an error nothing is known about the node: do not report it as outdated.
func Ask(ctx context.Context, t Transport, node int) (Node, error) {
	begun := time.Now()
	response, err := t.Call(ctx, node, protocol.CapabilitiesRequest())
	midway := begun.Add(time.Since(begun) / 2)
	var stated *protocol.Capabilities
	if err == nil {
		stated, err = protocol.ParseCapabilities(response)
	}
	if protocol.IsUnknownOperation(err) {
		return Node{}, nil
	}
	if err != nil {
		return Node{}, err
	}
	return Node{stated: stated, seeds: hasField(response, fieldSeeds), skew: time.UnixMilli(stated.Clock).Sub(midway)}, nil
}

// Supports reports whether the node has a feature.
func (n Node) Supports(has Feature) bool { return n.stated != nil && has(n.stated) }

// Lacks names, for people, the functions of this program that do not work with the node.
func (n Node) Lacks() []string {
	names := n.stated.Lacks()
	if !n.seeds {
		names = append(names, "the protection of lattice reads from a faulty node")
	}
	return names
}

// Skew returns how far the node's clock is ahead of this machine's, with an error of up to half the
// round trip. known is false if the node predates the request for capabilities.
func (n Node) Skew() (skew time.Duration, known bool) { return n.skew, n.stated != nil }
