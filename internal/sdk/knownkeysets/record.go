// Package knownkeysets stores what a client has trusted under each keyset name, so that fewer
// than t nodes cannot replace a keyset between two runs (docs/spec/membership.md).
package knownkeysets

import (
	"fmt"
	"slices"

	"github.com/tae/tae/protocol"
)

// A record is what is kept of a certificate under which a quorum has served an operation.
type record struct {
	id      protocol.KeysetID
	t       int
	members [][32]byte

	version        uint32
	epoch, attempt uint16
}

func recordOf(cert *protocol.Certificate) record {
	return record{cert.Keyset, cert.T, cert.Members, cert.Version, cert.Epoch, cert.Attempt}
}

// describes ignores the epoch, so that a key rotation causes no write.
func (r record) describes(cert *protocol.Certificate) bool {
	return r.id == cert.Keyset && r.version == cert.Version && r.t == cert.T && slices.Equal(r.members, cert.Members)
}

func (r record) precedes(cert *protocol.Certificate) bool {
	return r.id == cert.Keyset && cert.After(&protocol.Terms{Version: r.version, Epoch: r.epoch, Attempt: r.attempt})
}

// quorumIn reports whether t of the members are among keys, and so an honest one.
func (r record) quorumIn(keys [][32]byte) bool {
	count := 0
	for _, m := range r.members {
		if slices.Contains(keys, m) {
			count++
		}
	}
	return count >= r.t
}

// A ConflictError rejects a certificate that contradicts the record of its name.
type ConflictError struct {
	Keyset  string
	Problem string // without the name
	Remedy  string
}

func (e *ConflictError) Error() string {
	return fmt.Sprintf("client: keyset %s %s; %s", e.Keyset, e.Problem, e.Remedy)
}

// conflict returns why cert contradicts r, or "". With anyThreshold it compares only the ID.
func (r record) conflict(cert *protocol.Certificate, anyThreshold bool) string {
	switch {
	case cert.Keyset != r.id:
		return fmt.Sprintf("has the ID %v, but this client has used %v under that name, and accepts another only "+
			"at its start, if %d of the same members serve it and it needs no fewer", cert.Keyset, r.id, r.t)
	case anyThreshold || cert.T >= r.t:
		return ""
	case !r.precedes(cert): // honest members signed it once, but its shares may have been kept
		return fmt.Sprintf("needs %d nodes by a certificate that is older than the one this client has used, which needs %d", cert.T, r.t)
	case !r.quorumIn(cert.Members):
		return fmt.Sprintf("needs %d nodes, but needed %d when this client last used it, and fewer than %[2]d of those members remain", cert.T, r.t)
	}
	return ""
}
