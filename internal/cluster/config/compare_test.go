package config

import (
	"slices"
	"testing"
)

func TestNodesHashCoversOnlyNodes(t *testing.T) {
	cluster := func() *Cluster {
		return &Cluster{Name: "prod", Members: []Member{
			{Index: 1, Name: "n1", Key: PublicKey{1}, Addrs: []string{"/ip4/127.0.0.1/tcp/1"}},
			{Index: 2, Name: "n2", Key: PublicKey{2}, Addrs: []string{"/ip4/127.0.0.1/tcp/2"}},
		}}
	}
	for name, test := range map[string]struct {
		change func(*Cluster)
		same   bool
	}{
		"client":        {func(c *Cluster) { c.Clients = map[string]PublicKey{"shop": {3}} }, true},
		"min_threshold": {func(c *Cluster) { c.MinThreshold = 1 }, true},
		"order":         {func(c *Cluster) { slices.Reverse(c.Members) }, true},
		"cluster name":  {func(c *Cluster) { c.Name = "test" }, false},
		"node name":     {func(c *Cluster) { c.Members[1].Name = "n3" }, false},
		"key":           {func(c *Cluster) { c.Members[1].Key[31] = 1 }, false},
		"address":       {func(c *Cluster) { c.Members[1].Addrs[0] += "0" }, false},
		"missing node":  {func(c *Cluster) { c.Members = c.Members[:1] }, false},
	} {
		c := cluster()
		test.change(c)
		if same := c.NodesHash() == cluster().NodesHash(); same != test.same {
			t.Errorf("%s: got equal hashes %v, want %v", name, same, test.same)
		}
		if d := c.CompareNodes(cluster()); (len(d) == 0) != test.same {
			t.Errorf("%s: got differences %q, want none: %v", name, d, test.same)
		}
	}
}
