package node

import (
	"crypto/subtle"
	"slices"
	"strings"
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
	rows     []protocol.KeysetStatus
	response []byte

	// What the rows describe. The pointers are weak, since these have keys that may be destroyed.
	server weak.Pointer[protocol.Server]
	served map[protocol.KeysetID]weak.Pointer[protocol.ServedKeyset]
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
		s.rows, s.served = nil, map[protocol.KeysetID]weak.Pointer[protocol.ServedKeyset]{}
	}
	kept := s.dropChanged(server)
	status := n.statusOf(n.keysets.Select(func(name string) bool { return !kept[name] && n.gate.Visible(caller, name) }))
	for _, k := range status.Keysets {
		s.served[k.ID] = weak.Make(server.Keyset(k.ID))
	}
	s.rows = append(s.rows, status.Keysets...)
	slices.SortStableFunc(s.rows, func(a, b protocol.KeysetStatus) int { return strings.Compare(a.Name, b.Name) })
	status.Keysets = slices.Clone(s.rows)
	s.server, s.response = weak.Make(server), statusResponse(status)
	if outdated {
		s.basis, s.expires = basis, time.Now().Add(6*pace.Pause(len(s.rows)))
	}
	return slices.Clone(s.response)
}

// dropChanged keeps the rows of the names whose keysets are all served as before, and returns those
// names. Nothing would show the change of a keyset that is not served. A name that is served gets no
// second keyset.
func (s *sharedStatus) dropChanged(server *protocol.Server) (kept map[string]bool) {
	kept = map[string]bool{}
	for _, k := range s.rows {
		kept[k.Name] = true
	}
	for _, k := range s.rows {
		if now := server.Keyset(k.ID); now == nil || now != s.served[k.ID].Value() {
			delete(kept, k.Name)
		}
	}
	s.rows = slices.DeleteFunc(s.rows, func(k protocol.KeysetStatus) bool { return !kept[k.Name] })
	return kept
}
