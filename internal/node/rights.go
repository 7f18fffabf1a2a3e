package node

import (
	"context"

	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/protocol"
)

// rightsOperations tell a client its own rights, so that it counts no node as a spare that would refuse it.
func (n *Node) rightsOperations() []Operation {
	return []Operation{{Code: rights.Op, Callers: Clients, Unaudited: "uses no key share", quiet: true, Handle: n.serveRights}}
}

func (n *Node) serveRights(_ context.Context, r *Request) []byte {
	granted := map[string][]string{}
	for _, k := range n.keysets.Snapshot() {
		if list := n.gate.Rights(r.From, k.Name); len(list) > 0 && protocol.CheckName(k.Name) == nil { // a damaged file may have no name
			granted[k.Name] = list
		}
	}
	return rights.Answer(granted)
}
