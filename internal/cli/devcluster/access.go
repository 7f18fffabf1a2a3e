package devcluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/access"
	"github.com/tae/tae/internal/node/daemon"
)

// With Options.AccessApprovals the nodes' cluster file lists no client, so the clients have their own.
const (
	accessFile        = "access.yaml"
	clientClusterFile = "client-cluster.yaml"
)

func (c *Cluster) accessFiles() []string {
	return []string{filepath.Join(c.o.Dir, accessFile), filepath.Join(c.o.Dir, clientClusterFile)}
}

// splitClients moves the clients of a new cluster into the access file, and into the cluster file
// of the clients.
func (c *Cluster) splitClients(cluster *config.Cluster) error {
	if err := c.claim(c.accessFiles()...); err != nil {
		return err
	}

	file := config.AccessOf(cluster, devPolicy())
	file.Serial = 1
	text, err := file.Text()
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(c.o.Dir, accessFile), []byte(text), 0o644); err != nil {
		return err
	}
	if err := cluster.Save(filepath.Join(c.o.Dir, clientClusterFile)); err != nil {
		return err
	}
	clear(cluster.Clients)
	return nil
}

// approveFirstVersion puts the access file in force, unless the cluster has ever had a version or
// the option is not given.
func (c *Cluster) approveFirstVersion(ctx context.Context) error {
	state, err := access.Load(c.dir(1))
	if err != nil || state.InForce.Serial > 0 || c.o.AccessApprovals == 0 {
		return err
	}
	file := filepath.Join(c.o.Dir, accessFile)
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	for i := 1; i <= c.o.AccessApprovals; i++ {
		review, err := operator.ReviewAccess(ctx, c.dir(i), file, text, operator.AccessOptions{})
		if err != nil {
			return err
		}
		if _, _, err := review.Approve(ctx, c.dir(i)); err != nil {
			return err
		}
	}
	return nil
}

// checkApprovals keeps AccessApprovals from being ignored because existing files are reused.
func (c *Cluster) checkApprovals() error {
	if c.o.AccessApprovals == 0 {
		return nil
	}
	cfg, err := config.LoadNode(filepath.Join(c.dir(1), daemon.ConfigFile), nil)
	if err == nil && cfg.AccessApprovals != c.o.AccessApprovals {
		return fmt.Errorf("%w: --access-approvals applies only to a new cluster; leave it out, or use another directory", ErrUsage)
	}
	return err
}
