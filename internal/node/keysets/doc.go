// Package keysets runs the lifecycle of a node's keys: generation, rotation, resharing,
// replacement, repair and destruction (docs/spec.md section 10). Package lifecycle makes
// the decisions, and only Manager.erase erases stored keys. The state belongs to six
// types: table, proposals, startup, gossip, recovery and donor. Each changes only its own
// fields, may read the table, and neither locks nor uses the network. Manager holds the
// one mutex, talks to the other members, and publishes an immutable protocol.Server.
package keysets
