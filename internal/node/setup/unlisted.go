package setup

import (
	"context"
	"fmt"
	"slices"

	"github.com/tae/tae/internal/cluster/config"
)

// RemoveUnlisted deletes the policy's entries for a client that the cluster file lacks. A node does
// not start with such a policy, and Change refuses to edit it. removed is false if the files have no
// such fault for this client. The node is not reloaded.
func RemoveUnlisted(ctx context.Context, dir, client string) (removed bool, err error) {
	cfg, err := loadNode(dir)
	if err != nil {
		return false, err
	}
	release, err := lock(ctx, dir)
	if err != nil {
		return false, err
	}
	defer release()
	cluster, err := config.LoadCluster(cfg.Cluster)
	if err != nil {
		return false, err
	}
	rights, unlisted, err := cfg.LoadPolicyWithUnlisted(cfg.Policy, cluster)
	if err != nil || !slices.Contains(unlisted, client) {
		return false, err
	}
	delete(rights.Clients, client)
	delete(rights.Objects, client)
	edit, err := rights.EditClients(cfg.Policy)
	if err != nil {
		return false, err
	}
	if err := withPatch(edit.Apply(), []*config.Edit{edit}); err != nil {
		return false, err
	}
	if others := slices.DeleteFunc(unlisted, func(name string) bool { return name == client }); len(others) > 0 {
		return true, fmt.Errorf("%w: %s: the rights of %.64q are removed, but the cluster file also lacks %.64q; run `tae-node client remove` for each",
			config.ErrConfig, cfg.Policy, client, others)
	}
	return true, nil
}
