package node

import (
	"crypto/subtle"
	"maps"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/tae/tae/internal/base/pace"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/protocol"
)

// A sharedStatus is the last response to another node's request for the whole status, which is the
// same for all. It shows at once when the node begins or ceases to serve something. The progress of
// ceremonies and repairs shows once it expires, after at most 30 s. Safe for concurrent use.
type sharedStatus struct {
	mu       sync.Mutex
	basis    statusBasis
	expires  time.Time
	rows     rowsByName
	response []byte

	// What the rows describe. The pointer is weak, since the server has keys that may be destroyed.
	server weak.Pointer[protocol.Server]
}

// A statusBasis is what may change the rows of a keyset whose keys stay as they are.
type statusBasis struct {
	rules                    *policy.Rules
	disabled                 protocol.KeysetID // the XOR of their IDs
	records, corrupted, held bool
}

func (n *Node) statusBasis() statusBasis {
	var disabled protocol.KeysetID
	for _, id := range n.keysets.KeysetIDs() {
		if n.keeper.Disabled(id) {
			subtle.XORBytes(disabled[:], disabled[:], id[:])
		}
	}
	return statusBasis{n.gate.Rules(), disabled, n.auditor.records(), n.keysets.Corrupted(), n.access.Hold() != nil}
}

// statusForNode responds to the nodes, each of which asks every few seconds. After a change of some
// keysets, it describes only those again.
func (n *Node) statusForNode(caller protocol.Caller) []byte {
	s := &n.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	basis, server := n.statusBasis(), n.keysets.Server() // first, so that no later change is missed
	outdated := basis != s.basis || !time.Now().Before(s.expires)
	if !outdated && weak.Make(server) == s.server {
		return slices.Clone(s.response)
	}
	if outdated {
		s.rows = make(rowsByName, len(s.rows))
	}
	s.rows.dropChanged(server)
	status := n.statusOf(n.keysets.Select(func(name string) bool { return s.rows[name] == nil && n.gate.Visible(caller, name) }))
	s.rows.add(status.Keysets, server)
	status.Keysets = s.rows.all()
	if outdated {
		s.basis, s.expires = basis, time.Now().Add(6*pace.Pause(len(status.Keysets)))
	}
	s.server, s.response = weak.Make(server), statusResponse(status)
	return slices.Clone(s.response)
}

// rowsByName has the rows of a status by the name of their keyset.
type rowsByName map[string]*namedRows

type namedRows struct {
	rows   []protocol.KeysetStatus
	served weak.Pointer[protocol.ServedKeyset] // what they describe; zero unless that is one served keyset
}

// add takes all rows of further names.
func (m rowsByName) add(rows []protocol.KeysetStatus, server *protocol.Server) {
	for _, k := range rows {
		named := m[k.Name]
		if named == nil {
			named = &namedRows{served: weak.Make(server.Keyset(k.ID))}
			m[k.Name] = named
		} else if named.rows[0].ID != k.ID {
			named.served = weak.Pointer[protocol.ServedKeyset]{}
		}
		named.rows = append(named.rows, k)
	}
}

// dropChanged keeps the names whose keyset is served as before. Nothing would show the change of a
// keyset that is not served. A name that is served gets no second keyset.
func (m rowsByName) dropChanged(server *protocol.Server) {
	maps.DeleteFunc(m, func(_ string, named *namedRows) bool {
		now := server.Keyset(named.rows[0].ID)
		return now == nil || now != named.served.Value()
	})
}

// all returns a copy of the rows, sorted by name.
func (m rowsByName) all() []protocol.KeysetStatus {
	parts := make([][]protocol.KeysetStatus, 0, len(m))
	for _, name := range slices.Sorted(maps.Keys(m)) {
		parts = append(parts, m[name].rows)
	}
	return slices.Concat(parts...)
}
