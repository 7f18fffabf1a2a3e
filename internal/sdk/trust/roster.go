package trust

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cluster/nodelist"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/protocol"
)

// A Roster is the client's node list at one time. A node keeps its place (its number, from 1)
// for the life of the client, even after it leaves the list, so that held certificates and
// operations in flight survive a change. Only the atomic fields are mutable.
type Roster struct {
	list    *nodelist.List
	members []nodelist.Node // every node ever listed, by place
	listed  []int           // the places of list.Nodes

	minThreshold int
	thresholdSet bool // by the user, who thereby accepts so few nodes for every keyset

	shown  atomic.Int64 // the largest weight of a certificate that nodes have shown
	unsure atomic.Bool  // a certificate with an unlisted member was shown

	hashes atomic.Pointer[[][32]byte] // see View.FollowStatuses
}

// with returns the roster that succeeds r. configured is the user's minimum threshold, or 0.
func (r *Roster) with(list *nodelist.List, configured int) *Roster {
	next := &Roster{list: list, members: slices.Clone(r.members),
		minThreshold: cmp.Or(max(configured, 0), list.MinThreshold), thresholdSet: configured > 0}
	for _, n := range list.Nodes {
		place := r.place(n.Key)
		if place == 0 {
			next.members = append(next.members, n)
			place = len(next.members)
		}
		next.members[place-1] = n
		next.listed = append(next.listed, place)
	}
	return next
}

// place returns 0 for a key that was never listed.
func (r *Roster) place(key [32]byte) int {
	return 1 + slices.IndexFunc(r.members, func(n nodelist.Node) bool { return n.Key == key })
}

// lists reports whether all members of a certificate are in the present list.
func (r *Roster) lists(cert *protocol.Certificate) bool {
	return !slices.ContainsFunc(cert.Members, func(key [32]byte) bool { return !slices.Contains(r.listed, r.place(key)) })
}

// whole reports whether the members of a certificate are exactly the listed nodes.
func (r *Roster) whole(cert *protocol.Certificate) bool {
	return cert.N == len(r.listed) && r.lists(cert)
}

// witness raises the number of nodes that must agree on another list to the certificate's weight.
func (r *Roster) witness(cert *protocol.Certificate) {
	if int64(cert.T) > r.shown.Load() {
		r.raise(r.list.Weight(cert))
	}
}

func (r *Roster) raise(weight int) {
	for old := r.shown.Load(); int64(weight) > old; old = r.shown.Load() {
		r.shown.CompareAndSwap(old, int64(weight))
	}
}

// peers returns the listed nodes for the transport. A node keeps its configured addresses
// besides the learned ones, since this client may reach it only through NAT or a tunnel.
func (r *Roster) peers(configured *nodelist.List) (peers []p2p.Peer) {
	for i, n := range r.list.Nodes {
		addrs := slices.Clone(n.Addrs)
		for _, own := range configured.Nodes {
			for _, a := range own.Addrs {
				if own.Key == n.Key && !slices.Contains(addrs, a) {
					addrs = append(addrs, a)
				}
			}
		}
		peers = append(peers, p2p.Peer{Index: r.listed[i], Name: n.Name, Key: n.Key[:], Addrs: addrs})
	}
	return peers
}

// memberKeys returns the keys of the listed nodes.
func (v *View) memberKeys() [][32]byte { return v.roster.Load().list.Keys() }

// Places returns the places of the members of an adopted certificate. The caller must not
// change the slice.
func (v *View) Places(cert *protocol.Certificate) []int {
	r := v.roster.Load()
	if slices.EqualFunc(cert.Members, r.list.Nodes, func(key [32]byte, n nodelist.Node) bool { return key == n.Key }) {
		return r.listed
	}
	places := make([]int, len(cert.Members))
	for i, key := range cert.Members {
		if places[i] = r.place(key); places[i] == 0 {
			panic("internal error: a certificate was adopted whose members were never listed")
		}
	}
	return places
}

// Name returns the name of the node at a place.
func (v *View) Name(place int) string { return v.roster.Load().members[place-1].Name }

// PlacesOf returns the places of some members of an adopted certificate.
func (v *View) PlacesOf(cert *protocol.Certificate, nodes dprf.Set) []int {
	all := v.Places(cert)
	places := make([]int, 0, nodes.Size())
	for _, node := range nodes.Nodes() {
		places = append(places, all[node-1])
	}
	return places
}

// NamesOf returns the names of some members of an adopted certificate, or nil for none.
func (v *View) NamesOf(cert *protocol.Certificate, nodes dprf.Set) (names []string) {
	for _, node := range nodes.Nodes() {
		names = append(names, v.Name(v.Places(cert)[node-1]))
	}
	return names
}

// Key returns the public key of the node at a place.
func (v *View) Key(place int) [32]byte { return v.roster.Load().members[place-1].Key }

// Listed returns the places of the present nodes. The caller must not change the slice.
func (v *View) Listed() []int { return v.roster.Load().listed }

// Roster returns the present roster. It is another pointer after every change of the nodes.
func (v *View) Roster() *Roster { return v.roster.Load() }

// Witnesses returns how many responses it takes to stop waiting for slower nodes, where the
// threshold is not known: the smallest one that the client has seen, or else 2.
func (v *View) Witnesses() int {
	return min(cmp.Or(v.Certs.smallestThreshold(), 2), len(v.Listed()))
}
