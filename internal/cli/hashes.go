package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cluster/config"
)

// PrintClusterHashes prints the lines by which people compare cluster files.
func PrintClusterHashes(c *cobra.Command, cluster *config.Cluster) error {
	_, err := fmt.Fprintf(c.OutOrStdout(), "cluster %s, %d members, cluster hash %x\n", cluster.Name, len(cluster.Members), cluster.Hash())
	PrintNodesHash(c.ErrOrStderr(), cluster)
	return err
}

// PrintNodesHash prints the line by which people compare the nodes of cluster files. It names a
// min_threshold, which the hash does not cover since descriptors have none.
//
// The line goes to standard error, since scripts take the cluster hash from the end of standard
// output. Where people must compare it before they trust a key, --quiet does not hide it.
func PrintNodesHash(w io.Writer, cluster *config.Cluster) {
	line := fmt.Sprintf("nodes hash %x", cluster.NodesHash())
	if cluster.MinThreshold != 0 {
		line += fmt.Sprintf(", min_threshold %d", cluster.MinThreshold)
	}
	fmt.Fprintln(w, line)
}

// PrintFingerprints prints a line for each of a client's keys to standard error, also with --quiet.
func PrintFingerprints(c *cobra.Command, client string, keys ...config.PublicKey) {
	for _, key := range keys {
		fmt.Fprintf(c.ErrOrStderr(), "client %s, fingerprint %s\n", client, key.Fingerprint())
	}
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
