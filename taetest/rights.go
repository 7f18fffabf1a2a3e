package taetest

import (
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/testing/clusterstate"
)

// WithKeysetRights sets a client's rights under one keyset, or under a pattern such as "tenant-*". As in
// a policy, the most specific entry applies, and empty Rights deny everything. The client has the
// rights of WithClient under all other keysets, or else none.
func WithKeysetRights(client, keyset string, r Rights) Option {
	return func(c *Cluster) {
		c.checkPattern(keyset)
		if _, known := c.state.Rights[client]; !known {
			c.state.Rights[client] = clusterstate.Rights{}
		}
		c.state.Entries = append(c.state.Entries, clusterstate.Entry{Client: client, Keyset: keyset, Rights: clusterstate.Rights(r)})
	}
}

// WithCreate lets a client call CreateKeyset for up to max names under a pattern such as "tenant-*",
// in addition to its other rights there. The client must be "app" or one of another option. The keysets
// have the suite, threshold and modes of the cluster's others, and all nodes as members.
func WithCreate(client, pattern string, max int) Option {
	return func(c *Cluster) {
		c.checkPattern(pattern)
		c.state.Creators = append(c.state.Creators, clusterstate.Creator{Client: client, Pattern: pattern, Max: max, PerDay: max})
	}
}

func (c *Cluster) checkPattern(pattern string) {
	c.t.Helper()
	if !config.IsKeysetPattern(pattern) {
		c.t.Fatalf("taetest: %q is neither a keyset's name nor a prefix with a final *", pattern)
	}
}
