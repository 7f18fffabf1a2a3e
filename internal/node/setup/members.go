package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/tae/tae/internal/atomicfile"
	"github.com/tae/tae/internal/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/p2p"
)

// AddNode adds the node of a descriptor, unless it is listed. It may have the address of the
// node that it replaces. The node in dir must be running.
func (a *Access) AddNode(ctx context.Context, dir, descriptor, replaces string) (config.Member, error) {
	m, err := a.Cluster.ReadMember(descriptor)
	if err != nil || a.Cluster.Member(m.Name) != nil {
		return m, err
	}
	if err := a.checkAddrs(dir, m, replaces); err != nil {
		return m, fmt.Errorf("%w: %s: addrs: %w", config.ErrConfig, descriptor, err)
	}
	status, err := admin.Status(ctx, dir)
	if err != nil {
		return m, err
	}
	appendMember(a.Cluster, m, status.Keysets)
	return m, nil
}

// appendMember keeps the keysets that spanned the cluster acceptable to clients. Proposals
// do not count, since one node can make them.
func appendMember(c *config.Cluster, m config.Member, keysets []admin.KeysetInfo) {
	least := c.LeastThreshold()
	for _, k := range keysets {
		if k.N == len(c.Members) && admin.Held(k) {
			least = min(least, k.T)
		}
	}
	m.Index = len(c.Members) + 1
	c.Members = append(c.Members, m)
	c.SetLeastThreshold(least)
}

func (a *Access) checkAddrs(dir string, m config.Member, except string) error {
	cfg, err := loadNode(dir)
	if err != nil {
		return err
	}
	if err := p2p.CheckAddrs(m.Addrs, cfg.QUIC); err != nil {
		return fmt.Errorf("expected HOST:PORT or a multiaddr: %w", err)
	}
	if warnings := (&config.Cluster{Members: []config.Member{m}}).Warnings(); len(warnings) > 0 {
		return errors.New(warnings[0])
	}
	for _, other := range a.Cluster.Members {
		for _, addr := range m.Addrs {
			if other.Name != m.Name && other.Name != except && slices.Contains(other.Addrs, addr) {
				return fmt.Errorf("%s is the address of %s; each node needs its own", addr, other.Name)
			}
		}
	}
	return nil
}

func unknownNode(name string) error {
	return usageError("the cluster file lists no node %.64q; see `tae-node status`", name)
}

// SetAddress replaces the addresses of a node.
func (a *Access) SetAddress(dir, name string, addrs []string) error {
	m := a.Cluster.Member(name)
	if m == nil {
		return unknownNode(name)
	}
	m.Addrs = config.Multiaddrs(addrs)
	if err := a.checkAddrs(dir, *m, ""); err != nil {
		return usageError("%v", err)
	}
	return nil
}

// SetMinThreshold sets the clients' default min_threshold, unless they would lose a keyset.
func (a *Access) SetMinThreshold(ctx context.Context, dir string, t int) error {
	if majority := config.MinThreshold(len(a.Cluster.Members)); t < 2 || t > majority {
		return usageError("the minimum threshold must be 2 to %d, a majority of the nodes", majority)
	}
	needed, err := a.neededThreshold(ctx, dir)
	if err == nil && t > needed {
		err = usageError("clients would reject keysets with threshold %d; reshare those first, and check that all nodes are up", needed)
	}
	a.Cluster.SetLeastThreshold(t)
	return err
}

func (a *Access) neededThreshold(ctx context.Context, dir string) (int, error) {
	status, err := admin.Status(ctx, dir)
	if err != nil {
		return 0, err
	}
	others, err := admin.Look(ctx, dir, 0)
	others = slices.DeleteFunc(others, func(o admin.NodeAnswer) bool { return a.Cluster.Member(o.Name) == nil })
	return admin.NeededThreshold(a.Cluster.LeastThreshold(), len(a.Cluster.Members), status.Keysets, others), err
}

// A Removal is what the operator must know about a removed node.
type Removal struct {
	Previous    string // path of a copy of the last cluster file that lists it
	StillServes bool
}

// RemoveNode removes a node that no keyset needs, and raises the minimum threshold as far as
// the keysets allow.
func (a *Access) RemoveNode(ctx context.Context, dir, name string) (r Removal, err error) {
	cfg, err := loadNode(dir)
	if err != nil {
		return r, err
	}
	m, err := leaver(cfg, a.Cluster, name)
	if err == nil {
		r.Previous = previousFile(cfg, name)
		r.StillServes, err = admin.Dismiss(ctx, dir, m.Key)
	}
	if err != nil || a.Cluster.Member(name) == nil {
		return r, err
	}
	a.Cluster.RemoveMember(name)
	if a.Cluster.MinThreshold != 0 {
		needed, err := a.neededThreshold(ctx, dir)
		if err != nil {
			return r, err
		}
		a.Cluster.SetLeastThreshold(needed)
	}
	return r, keepPrevious(cfg, m)
}

// leaver returns another node that is listed or was removed, so that a command can be repeated.
func leaver(cfg *config.Node, cluster *config.Cluster, name string) (config.Member, error) {
	if name == cfg.Name {
		return config.Member{}, usageError("%s is this node; run the command on the nodes that stay", name)
	}
	if m := cmp.Or(cluster.Member(name), listedIn(previousFile(cfg, name), name)); m != nil {
		return *m, nil
	}
	return config.Member{}, unknownNode(name)
}

func previousFile(cfg *config.Node, name string) string { return cfg.Cluster + ".with-" + name }

func listedIn(file, name string) *config.Member {
	cluster, err := config.LoadCluster(file)
	if err != nil {
		return nil
	}
	return cluster.Member(name)
}

// keepPrevious copies the cluster file, which older audit logs and backups need.
func keepPrevious(cfg *config.Node, m config.Member) error {
	text, err := os.ReadFile(cfg.Cluster)
	if err != nil || listedIn(cfg.Cluster, m.Name) == nil { // a node that shares the file was faster
		return err
	}
	file := previousFile(cfg, m.Name)
	if namesake := listedIn(file, m.Name); namesake != nil && namesake.Key != m.Key {
		if err := os.Rename(file, fmt.Sprintf("%s.%x", file, namesake.Key[:4])); err != nil {
			return err
		}
	}
	return atomicfile.WriteBytes(file, text, atomicfile.Options{Perm: 0o644})
}

// Join writes the cluster file of a new node from another node's file and its own descriptor.
// Unless policyFile is empty, it also takes over the rights in that file.
func Join(dir, clusterFile, descriptor, policyFile string) (*Access, error) {
	cfg, err := loadNode(dir)
	if err != nil {
		return nil, err
	}
	cluster, err := config.LoadCluster(clusterFile)
	if err != nil {
		return nil, err
	}
	m, err := cluster.ReadMember(descriptor)
	switch {
	case err != nil:
		return nil, err
	case m.Name != cfg.Name:
		return nil, fmt.Errorf("%w: %s: describes %s, but this node is %s", config.ErrConfig, descriptor, m.Name, cfg.Name)
	case cluster.Member(m.Name) == nil:
		appendMember(cluster, m, nil)
	}
	rights, err := config.LoadPolicy(cmp.Or(policyFile, cfg.Policy), cluster)
	if err != nil {
		return nil, err
	}
	policyEdit, err := rights.EditClients(cfg.Policy)
	if err != nil {
		return nil, err
	}
	return &Access{cluster, rights}, createCluster(dir, cfg, cluster, policyEdit)
}
