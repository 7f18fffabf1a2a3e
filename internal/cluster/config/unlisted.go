package config

import (
	"maps"
	"slices"
)

// LoadPolicyWithUnlisted is LoadPolicy for a file that is to be mended. In place of an error, it
// returns the sorted names of the clients that the policy has and the cluster file lacks.
func (n *Node) LoadPolicyWithUnlisted(file string, cluster *Cluster) (p *Policy, unlisted []string, err error) {
	var unchecked Policy
	if err := load(file, &unchecked); err != nil {
		return nil, nil, err
	}
	named := &Cluster{Clients: map[string]PublicKey{}}
	for client := range unchecked.Clients {
		named.Clients[client] = PublicKey{}
	}
	if n.AccessApprovals == 0 { // otherwise only an approved file need list them
		for client := range unchecked.Objects {
			named.Clients[client] = PublicKey{}
		}
	}
	for _, client := range slices.Sorted(maps.Keys(named.Clients)) {
		if _, listed := cluster.Clients[client]; !listed {
			unlisted = append(unlisted, client)
		}
	}
	p, err = n.LoadPolicy(file, named)
	return p, unlisted, err
}
