// Package drift finds the clients whose keys or rights differ between nodes, as they do after a node
// has missed a change (docs/spec/drift.md). Its results are advice for operators: no node decides
// anything by them.
package drift

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/crypto/labelhash"
)

// Access is one client's keys and permanent rights, in a form that is the same on all nodes that
// treat the client alike. Temporary rights, object grants and limits are left out, because each
// node's operator sets them alone.
type Access struct {
	Keys    []config.PublicKey `json:"keys"`
	Retired []config.PublicKey `json:"retired,omitempty"`
	// Rights has the entries, by keyset or pattern, that differ from the next wider one.
	Rights map[string][]config.Right `json:"rights,omitempty"`
}

// AccessOf returns the access of a client. It has no keys if the cluster file lacks the client.
func AccessOf(cluster *config.Cluster, policy *config.Policy, client string) Access {
	a := Access{
		Keys:    sortedKeys(cluster.ActiveKeys(client)),
		Retired: sortedKeys(cluster.ClientKeys[client].Retired),
		Rights:  map[string][]config.Right{},
	}
	entries := policy.Clients[client]
	for pattern, entry := range entries {
		rights := Permanent(entry)
		if !slices.Equal(rights, Permanent(inherited(entries, pattern))) {
			a.Rights[pattern] = rights
		}
	}
	return a
}

func sortedKeys(keys []config.PublicKey) []config.PublicKey {
	return slices.SortedFunc(slices.Values(keys), func(a, b config.PublicKey) int { return bytes.Compare(a[:], b[:]) })
}

// Permanent returns the rights of an entry that never expire, sorted.
func Permanent(entry config.PolicyRights) []config.Right {
	rights := []config.Right{}
	for _, right := range entry.List() {
		if entry.Expires[string(right)] == 0 {
			rights = append(rights, right)
		}
	}
	slices.Sort(rights)
	return slices.Compact(rights)
}

// inherited returns the entry that would apply if the pattern had none of its own.
func inherited(entries map[string]config.PolicyRights, pattern string) config.PolicyRights {
	prefix, isPattern := strings.CutSuffix(pattern, config.AnyKeyset)
	switch {
	case !isPattern:
		return config.RightsFor(entries, prefix+config.AnyKeyset)
	case prefix == "":
		return config.PolicyRights{}
	}
	return config.RightsFor(entries, prefix[:len(prefix)-1]+config.AnyKeyset)
}

// Entries returns the rights as a policy has them.
func (a Access) Entries() map[string]config.PolicyRights {
	entries := map[string]config.PolicyRights{}
	for pattern, rights := range a.Rights {
		var entry config.PolicyRights
		for _, right := range rights {
			entry = entry.With(right, 0)
		}
		entries[pattern] = entry
	}
	return entries
}

// A Digest identifies an Access. The zero value stands for a client that a node does not list.
type Digest struct{ Keys, Rights [32]byte }

// Digest hashes the JSON forms, in which maps are sorted.
func (a Access) Digest() Digest {
	if len(a.Keys) == 0 {
		return Digest{}
	}
	return Digest{
		Keys:   labelhash.New("tae/v1/drift-keys").Var(Access{Keys: a.Keys, Retired: a.Retired}.encode()).Sum(),
		Rights: labelhash.New("tae/v1/drift-rights").Var(Access{Rights: a.Rights}.encode()).Sum(),
	}
}

func (a Access) encode() []byte {
	text, _ := json.Marshal(a) // strings only
	return text
}

// A Summary is what a node tells the other members about its cluster file and policy.
type Summary struct {
	Nodes   [32]byte // the hash of its cluster file without the clients
	Clients map[string]Digest
}

// Summarize returns the summary of a node's files.
func Summarize(cluster *config.Cluster, policy *config.Policy) Summary {
	nodes := config.Cluster{Name: cluster.Name, Members: cluster.Members, MinThreshold: cluster.MinThreshold}
	s := Summary{Nodes: nodes.Hash(), Clients: map[string]Digest{}}
	for client := range cluster.Clients {
		s.Clients[client] = AccessOf(cluster, policy, client).Digest()
	}
	return s
}
