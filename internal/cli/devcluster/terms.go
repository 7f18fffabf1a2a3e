package devcluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/fullchecks"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// Defaulted marks the options that the user has not chosen. An existing cluster keeps its own
// values for them: those of its files, and of the keyset "default".
type Defaulted struct{ Nodes, Threshold, Suite, RequireFullChecks bool }

// adoptNodes reports whether the directory has a cluster, and takes its size.
func (o *Options) adoptNodes() (exists bool, err error) {
	file := filepath.Join(o.Dir, clusterFile)
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	cluster, err := config.LoadCluster(file)
	if err == nil && o.Defaulted.Nodes {
		o.Nodes = len(cluster.Members)
	}
	return true, err
}

// adoptKeyset takes the threshold and the suite, which only a running node can tell.
func (c *Cluster) adoptKeyset(ctx context.Context) error {
	k, err := c.findKeyset(ctx, config.DefaultKeyset)
	if err != nil || k == nil {
		return err
	}
	if c.o.Recommended {
		return c.checkRecommendedKeyset(k)
	}
	if c.o.Defaulted.Threshold {
		c.o.Threshold = k.T
		c.o.AllowOne = k.T == 1
	}
	if c.o.Defaulted.Suite {
		c.o.Suite, err = protocol.ParseSuite(k.Suite)
	}
	return err
}

// checkTerms refuses terms that make no keyset, and logs the risks of the others.
func (o *Options) checkTerms() error {
	params := dprf.Params{N: o.Nodes, T: o.Threshold}
	validate := params.Validate
	if o.Suite == protocol.SuiteTAE3 {
		validate = params.ValidateThreshold
	}
	if err := validate(o.AllowOne); err != nil {
		return fmt.Errorf("%w: %w", ErrUsage, err)
	}
	if need := fullchecks.Quorum(o.Threshold); o.RequireFullChecks && o.Suite == protocol.SuiteTAE1 && o.Nodes < need {
		return fmt.Errorf("%w: full checks need 2t-1 = %d nodes; use --nodes %d, so that one may fail", ErrUsage, need, need+1)
	}
	if a := o.AccessApprovals; a != 0 && (a < o.Threshold || a > o.Nodes) {
		return fmt.Errorf("%w: --access-approvals must be at least the threshold, %d, and at most the number of nodes, %d", ErrUsage, o.Threshold, o.Nodes)
	}
	if o.Log == nil {
		return nil
	}
	if note := admin.CrossCheckNote(o.Suite, params); note != "" && !o.Quiet {
		fmt.Fprintln(o.Log, note)
	}
	for _, line := range admin.Warnings(o.Suite, params) {
		cli.Warnf(o.Log, "%s", line)
	}
	return nil
}
