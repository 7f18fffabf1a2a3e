package setup

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
)

// BuildCluster writes the cluster file of the node in dir, which must not exist yet, from
// the descriptors of nodes and clients. Each of the clients gets the grants.
func BuildCluster(dir string, nodes, clients []string, grants []Grant) (*config.Cluster, error) {
	cfg, err := loadNode(dir)
	if err != nil {
		return nil, err
	}
	cluster, err := config.BuildCluster(nodes, func(addrs []string) error { return p2p.CheckAddrs(addrs, cfg.QUIC) })
	if err != nil {
		return nil, err
	}
	policyEdit, err := admit(cluster, cfg.Policy, clients, grants)
	if err != nil {
		return nil, err
	}
	return cluster, createCluster(dir, cfg, cluster, policyEdit)
}

func createCluster(dir string, cfg *config.Node, cluster *config.Cluster, policyEdit *config.Edit) error {
	if err := checkOwnMember(dir, cfg, cluster); err != nil {
		return err
	}
	if err := cluster.Create(cfg.Cluster); err != nil {
		return err
	}
	if err := policyEdit.Apply(); err != nil {
		return errors.Join(err, policyEdit.Undo(), os.Remove(cfg.Cluster))
	}
	return nil
}

// admit adds clients to the cluster and prepares their entries in the policy file.
func admit(cluster *config.Cluster, policyFile string, clients []string, grants []Grant) (*config.Edit, error) {
	for _, file := range clients {
		if _, err := cluster.AddDescribedClient(file); err != nil {
			return nil, err
		}
	}
	policy, err := config.LoadPolicy(policyFile, cluster)
	if err != nil {
		return nil, err
	}
	access := Access{cluster, policy}
	for client := range cluster.Clients {
		if err := access.Grant(client, grants); err != nil {
			return nil, err
		}
	}
	return policy.EditClients(policyFile)
}

// checkOwnMember gives equal cluster hashes their meaning: each operator has then verified
// one member's key.
func checkOwnMember(dir string, cfg *config.Node, cluster *config.Cluster) error {
	i := slices.IndexFunc(cluster.Members, func(m config.Member) bool { return m.Name == cfg.Name })
	if i < 0 {
		return fmt.Errorf("%w: no descriptor is that of this node, %s; give those of all nodes", config.ErrConfig, cfg.Name)
	}
	key, err := publicKey(dir, cfg)
	if err == nil && key != cluster.Members[i].Key {
		return fmt.Errorf("%w: the descriptor of %s has the key %v, but this node's key is %v; `tae-node descriptor` writes the right one",
			config.ErrConfig, cfg.Name, cluster.Members[i].Key, key)
	}
	return err
}
