package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/internal/cluster/config"
)

// ClusterHashes returns the lines by which people compare cluster files.
func ClusterHashes(c *config.Cluster) string {
	return fmt.Sprintf("cluster %s, %d members, cluster hash %x\n%s", c.Name, len(c.Members), c.Hash(), NodesHash(c))
}

// NodesHash returns the line by which people compare the nodes of cluster files. It names a
// min_threshold, which the hash does not cover since descriptors have none.
func NodesHash(c *config.Cluster) string {
	if c.MinThreshold != 0 {
		return fmt.Sprintf("nodes hash %x, min_threshold %d\n", c.NodesHash(), c.MinThreshold)
	}
	return fmt.Sprintf("nodes hash %x\n", c.NodesHash())
}

// Fingerprints returns a line for each key of each client.
func Fingerprints(c *config.Cluster) string {
	var text strings.Builder
	all := clientFingerprints(c)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for _, fingerprint := range all[name] {
			fmt.Fprintf(&text, "client %s, fingerprint %s\n", name, fingerprint)
		}
	}
	return text.String()
}

func clientFingerprints(c *config.Cluster) map[string][]string {
	all := map[string][]string{}
	for name := range c.Clients {
		for _, key := range slices.Concat(c.ActiveKeys(name), c.ClientKeys[name].Retired) {
			all[name] = append(all[name], key.Fingerprint())
		}
	}
	return all
}

// A ClusterSummary is the JSON result of a command that writes a cluster file.
type ClusterSummary struct {
	Changed      bool                `json:"changed"`
	Cluster      string              `json:"cluster"`
	ClusterHash  string              `json:"cluster_hash"`
	NodesHash    string              `json:"nodes_hash"`
	Fingerprints map[string][]string `json:"fingerprints"` // of the keys of each client
}

// SummarizeCluster returns the summary of a cluster file.
func SummarizeCluster(c *config.Cluster, changed bool) ClusterSummary {
	return ClusterSummary{
		Changed:      changed,
		Cluster:      c.Name,
		ClusterHash:  fmt.Sprintf("%x", c.Hash()),
		NodesHash:    fmt.Sprintf("%x", c.NodesHash()),
		Fingerprints: clientFingerprints(c),
	}
}
