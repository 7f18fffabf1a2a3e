package peer

import (
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// A keyset has its own members, whose indices are their positions in its terms. The
// transport numbers the nodes by place. At startup a node's place is its index in the cluster
// file. It never changes while the process runs and is never reused, so that a message in
// flight cannot reach, or be attributed to, another node when the file is renumbered.

// A Roster is the list of nodes as one of them sees it. Copies share the list. Safe for
// concurrent use.
type Roster struct {
	Self int // this node's place
	// nodes is indexed by place-1. A removed node stays, with Index 0.
	nodes *atomic.Pointer[[]config.Member]
}

// NewRoster returns the roster of the node with index self.
func NewRoster(cluster *config.Cluster, self int) Roster {
	r := Roster{self, new(atomic.Pointer[[]config.Member])}
	r.nodes.Store(new([]config.Member))
	r.Set(cluster)
	return r
}

// Set replaces the list by that of a cluster that includes this node. Calls must not overlap.
func (r Roster) Set(cluster *config.Cluster) {
	nodes := slices.Clone(*r.nodes.Load())
	for i := range nodes {
		nodes[i].Index = 0
	}
	for i, m := range cluster.Members {
		m.Index = i + 1
		if known := slices.IndexFunc(nodes, func(o config.Member) bool { return o.Key == m.Key }); known >= 0 {
			nodes[known] = m
		} else {
			nodes = append(nodes, m)
		}
	}
	r.nodes.Store(&nodes)
}

// Node returns the node at a place, even if it has been removed.
func (r Roster) Node(place int) config.Member { return (*r.nodes.Load())[place-1] }

// Has reports whether a listed node has this place.
func (r Roster) Has(place int) bool {
	return place >= 1 && place <= len(*r.nodes.Load()) && r.Node(place).Index > 0
}

// Places returns the places of all listed nodes, in the order of the cluster file.
func (r Roster) Places() (places []int) {
	nodes := *r.nodes.Load()
	for i, m := range nodes {
		if m.Index > 0 {
			places = append(places, i+1)
		}
	}
	slices.SortFunc(places, func(a, b int) int { return nodes[a-1].Index - nodes[b-1].Index })
	return places
}

// Others is Places without this node.
func (r Roster) Others() []int {
	return slices.DeleteFunc(r.Places(), func(place int) bool { return place == r.Self })
}

// Keys returns the keys of all listed nodes, in the order of the cluster file.
func (r Roster) Keys() (keys [][32]byte) {
	for _, place := range r.Places() {
		keys = append(keys, r.Node(place).Key)
	}
	return keys
}

// Name returns the name of the node at a place.
func (r Roster) Name(place int) string { return r.Node(place).Name }

// OwnKey returns this node's public key.
func (r Roster) OwnKey() [32]byte { return r.Node(r.Self).Key }

// OwnIndex returns this node's index in the terms, or 0 if it is not a member.
func (r Roster) OwnIndex(t *protocol.Terms) int { return t.Position(r.OwnKey()) }

// Position returns the index in the terms of the node at a place, or 0 if it is not a
// member.
func (r Roster) Position(t *protocol.Terms, peer int) int { return t.Position(r.Node(peer).Key) }

// Place returns the place of the member with this index, or 0 if the cluster file does
// not have it any more.
func (r Roster) Place(t *protocol.Terms, index int) int { return r.PlaceOf(t.Members[index-1]) }

// PlaceOf returns the place of the node with this key, or 0.
func (r Roster) PlaceOf(key [32]byte) int {
	for i, m := range *r.nodes.Load() {
		if m.Key == key && m.Index > 0 {
			return i + 1
		}
	}
	return 0
}

// Peers returns the places of the other members.
func (r Roster) Peers(t *protocol.Terms) (list []int) {
	for _, key := range t.Members {
		if p := r.PlaceOf(key); p > 0 && p != r.Self {
			list = append(list, p)
		}
	}
	return list
}

// MemberName returns the name of a member of the terms, for people.
func (r Roster) MemberName(t *protocol.Terms, index int) string {
	if p := r.Place(t, index); p > 0 {
		return r.Name(p)
	}
	return fmt.Sprintf("member %d, which the cluster file here does not have", index)
}

// KeyName returns the name of the node with this key, for people.
func (r Roster) KeyName(key [32]byte) string {
	if p := r.PlaceOf(key); p > 0 {
		return r.Name(p)
	}
	return "a node that the cluster file here does not have"
}

// MemberNames is MemberName for several members.
func (r Roster) MemberNames(t *protocol.Terms, indices []int) []string {
	list := make([]string, len(indices))
	for i, index := range indices {
		list[i] = r.MemberName(t, index)
	}
	return list
}

// MemberIndex returns the index of the member with this name or index, or 0.
func (r Roster) MemberIndex(t *protocol.Terms, name string) int {
	for i := range t.Members {
		if p := r.Place(t, i+1); p > 0 && r.Name(p) == name || p == 0 && strconv.Itoa(i+1) == name {
			return i + 1
		}
	}
	return 0
}

// KeysOf returns the keys of the nodes with these names, or of all nodes if there are no
// names.
func (r Roster) KeysOf(names []string) ([][32]byte, error) {
	if len(names) == 0 {
		return r.Keys(), nil
	}
	var keys [][32]byte
	nodes := *r.nodes.Load()
	for _, name := range names {
		i := slices.IndexFunc(nodes, func(m config.Member) bool { return m.Name == name && m.Index > 0 })
		if i < 0 {
			return nil, fmt.Errorf("%w: the cluster file lists no member %q", admin.ErrUsage, name)
		}
		keys = append(keys, nodes[i].Key)
	}
	return keys, nil
}

// PlaceByName returns the place at startup of the node with this name, or 0.
func PlaceByName(cluster *config.Cluster, name string) int {
	for _, m := range cluster.Members {
		if m.Name == name {
			return m.Index
		}
	}
	return 0
}
