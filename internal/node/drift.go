package node

import (
	"github.com/tae/tae/internal/cluster/drift"
)

// serveAccess tells a member which clients and rights are in force here.
func (n *Node) serveAccess(r *Request) []byte {
	rules := n.gate.Rules()
	return drift.AnswerAccess(rules.Cluster, rules.Policy, r.Body())
}

// serveKeys tells a client which keys of its cluster file this node has too.
func (n *Node) serveKeys(r *Request) []byte {
	return drift.AnswerKeys(n.gate.Rules().Cluster, r.Body())
}
