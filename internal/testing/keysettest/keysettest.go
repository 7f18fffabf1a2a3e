// Package keysettest gives a simulated cluster further keysets.
package keysettest

import (
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/taetest"
)

// Add creates keysets in a cluster of so many nodes, and grants the clients all rights under every keyset.
func Add(c *taetest.Cluster, nodes int, clients []string, keysets ...string) {
	for _, name := range keysets {
		c.Create(name)
	}
	Grant(c, nodes, clients, config.AnyKeyset)
}

// Grant replaces the policy with one that gives the clients all rights under these keysets only.
func Grant(c *taetest.Cluster, nodes int, clients []string, keysets ...string) {
	p := &config.Policy{Clients: map[string]map[string]config.PolicyRights{}}
	for _, client := range clients {
		p.Clients[client] = map[string]config.PolicyRights{}
		for _, keyset := range keysets {
			p.Clients[client][keyset] = config.PolicyRights{Encrypt: true, Decrypt: true, Rotate: true}
		}
	}
	for i := 1; i <= nodes; i++ {
		gate := node.ControlOf(c.Node(i)).Gate
		gate.SetRules(policy.NewRules(gate.Rules().Cluster, p))
	}
}
