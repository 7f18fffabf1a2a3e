package drift

import (
	"maps"
	"slices"
)

// A Result is what one node learns from the summaries of the others.
type Result struct {
	// Peers has an entry for each node that sent a summary, by name.
	Peers map[string]Peer `json:"peers"`
	// Outvoted has the clients on which most other nodes agree against this one, sorted by name.
	Outvoted []Outvoted `json:"outvoted,omitempty"`
	// Terms has an entry for each node that sent its terms, by name.
	Terms map[string]Terms `json:"terms,omitempty"`
}

// A Peer says how another node's files differ from this node's. The names of clients are sorted.
type Peer struct {
	Nodes  bool     `json:"nodes,omitempty"`  // in the cluster's name, nodes or minimum threshold
	Keys   []string `json:"keys,omitempty"`   // clients that only one of the two lists, or with other keys
	Rights []string `json:"rights,omitempty"` // clients with the same keys and other permanent rights
}

// Outvoted is a client on which most other nodes agree against this one.
type Outvoted struct {
	Client string   `json:"client"`
	By     []string `json:"by"`               // the nodes that agree against this one
	Allies []string `json:"allies,omitempty"` // those that agree with it
	// Theirs has no keys if they do not list the client. It is nil if it was not obtained.
	Theirs *Access `json:"theirs,omitempty"`

	digest Digest // of Theirs
}

// Compare compares a node's summary with those of other nodes, by name. others counts all other nodes
// of the cluster file, so that silent ones make no majority smaller. A single node is never a
// majority: it could otherwise have every operator advised to admit its key.
func Compare(own Summary, summaries map[string]Summary, others int) Result {
	result := Result{Peers: map[string]Peer{}}
	differing := map[string]bool{}
	for node, theirs := range summaries {
		peer := comparePeer(own, theirs)
		result.Peers[node] = peer
		for _, client := range slices.Concat(peer.Keys, peer.Rights) {
			differing[client] = true
		}
	}
	majority := max(others/2+1, 2)
	nodes := slices.Sorted(maps.Keys(summaries))
	for _, client := range slices.Sorted(maps.Keys(differing)) {
		votes := map[Digest][]string{}
		for _, node := range nodes {
			digest := summaries[node].Clients[client]
			votes[digest] = append(votes[digest], node)
		}
		mine := own.Clients[client]
		for digest, by := range votes { // at most one has a majority
			if digest != mine && len(by) >= majority {
				result.Outvoted = append(result.Outvoted, Outvoted{Client: client, By: by, Allies: votes[mine], digest: digest})
			}
		}
	}
	return result
}

func comparePeer(own, theirs Summary) Peer {
	peer := Peer{Nodes: own.Nodes != theirs.Nodes}
	clients := slices.AppendSeq(slices.Collect(maps.Keys(own.Clients)), maps.Keys(theirs.Clients))
	slices.Sort(clients)
	for _, client := range slices.Compact(clients) {
		switch here, there := own.Clients[client], theirs.Clients[client]; {
		case here.Keys != there.Keys:
			peer.Keys = append(peer.Keys, client)
		case here.Rights != there.Rights:
			peer.Rights = append(peer.Rights, client)
		}
	}
	return peer
}
