package client_test

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/nodelist"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/testing/faultycluster"
)

func openWith(t *testing.T, cluster *faultycluster.Cluster, options ...client.Option) *client.Client {
	t.Helper()
	c, err := client.Open(t.Context(), append(options, client.WithConfigFile(cluster.Config), silent)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestPostQuantumRequiredRefusesClassicalNodes(t *testing.T) {
	encrypt := func(cluster *faultycluster.Cluster, options ...client.Option) error {
		_, err := openWith(t, cluster, options...).Keyset("default").Encrypt(t.Context(), []byte("m"), nil)
		return err
	}
	if err := encrypt(faultycluster.Start(t), client.WithPostQuantumRequired()); err != nil {
		t.Errorf("with post-quantum nodes: got %v, want no error", err)
	}

	t.Setenv("GODEBUG", "tlsmlkem=0")
	classical := faultycluster.Start(t)
	if err := encrypt(classical); err != nil {
		t.Errorf("without the option: got %v, want no error", err)
	}
	err := encrypt(classical, client.WithPostQuantumRequired())
	quorum, ok := errors.AsType[*client.QuorumError](err)
	if !ok || len(quorum.Nodes) != 3 {
		t.Fatalf("got %v, want no quorum among three nodes", err)
	}
	for _, n := range quorum.Nodes {
		if !errors.Is(n.Err, p2p.ErrExchange) {
			t.Errorf("%s: got %v, want a refused key exchange", n.Name, n.Err)
		}
	}
}

// The nodes report a list in which the third has another name. Only the control adopts it, and a
// client without following also ignores the copy that the control has stored.
func TestWithoutFollowingKeepsTheConfiguredNodes(t *testing.T) {
	cluster := faultycluster.Start(t)
	file, err := config.LoadCluster(filepath.Join(filepath.Dir(cluster.Config), "cluster.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	file.Members[2].Name = "renamed"
	cluster.Reported.Store(nodelist.FromCluster(file))
	for _, step := range []struct {
		name    string
		options []client.Option
		want    string
	}{
		{"without following", []client.Option{client.WithoutFollowing()}, "n3"},
		{"control", nil, "renamed"},
		{"without following, beside a stored list", []client.Option{client.WithoutFollowing()}, "n3"},
	} {
		c := openWith(t, cluster, step.options...)
		c.RefreshNodes(t.Context())
		nodes, err := c.Status(t.Context())
		named := func(n client.NodeStatus) bool { return n.Name == step.want }
		if err != nil || len(nodes) != 3 || !slices.ContainsFunc(nodes, named) {
			t.Errorf("%s: got %+v and %v, want three nodes with %s", step.name, nodes, err, step.want)
		}
	}
}
