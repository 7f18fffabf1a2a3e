// Package scenarios holds what the tests in its subdirectories share. They run whole clusters of
// package taetest on a simulated clock, network and disk, and act as operators and Byzantine nodes.
package scenarios

import (
	"errors"
	"testing"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/taetest"
)

// A Cluster is a taetest.Cluster with its private state.
type Cluster struct {
	*taetest.Cluster
	*clusterstate.State
}

// NewCluster starts a cluster as taetest.NewCluster does.
func NewCluster(t testing.TB, n, threshold int, opts ...taetest.Option) *Cluster {
	t.Helper()
	c := taetest.NewCluster(t, n, threshold, opts...)
	return &Cluster{c, clusterstate.Of(c)}
}

// WithState changes settings for which taetest has no option.
func WithState(change func(*clusterstate.State)) taetest.Option {
	return func(c *taetest.Cluster) { change(clusterstate.Of(c)) }
}

// WithLimits sets the limits of every client.
func WithLimits(l config.PolicyLimits) taetest.Option {
	return WithState(func(s *clusterstate.State) { s.Limits = &l })
}

// WithLayers sets the number of layers of layered keysets.
func WithLayers(n int) taetest.Option {
	return WithState(func(s *clusterstate.State) { s.Layers = n })
}

// WithKeyset names the keyset that the cluster starts with.
func WithKeyset(name string) taetest.Option {
	return WithState(func(s *clusterstate.State) { s.Keyset = name })
}

// WithKeysOf gives nodes and clients the keys that they have in another cluster.
func WithKeysOf(other *Cluster) taetest.Option {
	return WithState(func(s *clusterstate.State) { s.KeysOf = other.State })
}

// WithZap sets the logger of the nodes.
func WithZap(l *zap.Logger) taetest.Option {
	return WithState(func(s *clusterstate.State) { s.Log = l })
}

// AcceptAny accepts any pending proposal for the keyset at a node, whoever made it.
func (c *Cluster) AcceptAny(i int, name string, leaversGone bool) (node.KeysetInfo, error) {
	k, err := c.Node(i).Accept(name, leaversGone)
	if !errors.Is(err, node.ErrUsage) {
		return k, err
	}
	for _, k := range c.Node(i).List() {
		if k.Name == name && k.Kind == keystate.Proposed {
			return c.Node(i).AcceptFrom(k.Proposer, name, leaversGone)
		}
	}
	return k, err
}
