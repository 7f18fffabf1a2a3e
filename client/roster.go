package client

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/nodelist"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/protocol"
)

// A roster is the client's node list at one time. A node keeps its place (its number, from 1)
// for the life of the client, even after it leaves the list, so that held certificates and
// operations in flight survive a change. Only the atomic fields are mutable.
type roster struct {
	list    *nodelist.List
	members []nodelist.Node // every node ever listed, by place
	listed  []int           // the places of list.Nodes

	minThreshold int
	thresholdSet bool // by the user, who thereby accepts so few nodes for every keyset

	shown  atomic.Int64 // the largest weight of a certificate that nodes have shown
	unsure atomic.Bool  // a certificate with an unlisted member was shown
}

// with returns the roster that succeeds r. configured is the user's minimum threshold, or 0.
func (r *roster) with(list *nodelist.List, configured int) *roster {
	next := &roster{list: list, members: slices.Clone(r.members),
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

func listOf(members []Member) *nodelist.List {
	list := &nodelist.List{MinThreshold: config.MinThreshold(len(members))}
	for _, m := range members {
		list.Nodes = append(list.Nodes, nodelist.Node{Name: m.Name, Key: m.Key, Addrs: config.Multiaddrs(m.Addrs)})
	}
	return list
}

// place returns 0 for a key that was never listed.
func (r *roster) place(key [32]byte) int {
	return 1 + slices.IndexFunc(r.members, func(n nodelist.Node) bool { return n.Key == key })
}

// lists reports whether all members of a certificate are in the present list.
func (r *roster) lists(cert *protocol.Certificate) bool {
	return !slices.ContainsFunc(cert.Members, func(key [32]byte) bool { return !slices.Contains(r.listed, r.place(key)) })
}

// whole reports whether the members of a certificate are exactly the listed nodes.
func (r *roster) whole(cert *protocol.Certificate) bool {
	return cert.N == len(r.listed) && r.lists(cert)
}

// witness raises the number of nodes that must agree on another list to the certificate's weight.
func (r *roster) witness(cert *protocol.Certificate) {
	if int64(cert.T) > r.shown.Load() {
		r.raise(r.list.Weight(cert))
	}
}

func (r *roster) raise(weight int) {
	for old := r.shown.Load(); int64(weight) > old; old = r.shown.Load() {
		r.shown.CompareAndSwap(old, int64(weight))
	}
}

// peers returns the listed nodes for the transport. A node keeps its configured addresses
// besides the learned ones, since this client may reach it only through NAT or a tunnel.
func (r *roster) peers(configured *nodelist.List) (peers []p2p.Peer) {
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
func (c *Client) memberKeys() [][32]byte { return c.roster.Load().list.Keys() }

// places returns the places of the members of an adopted certificate. The caller must not
// change the slice.
func (c *Client) places(cert *protocol.Certificate) []int {
	r := c.roster.Load()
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

func (c *Client) name(place int) string { return c.roster.Load().members[place-1].Name }
