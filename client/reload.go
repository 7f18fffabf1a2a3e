package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/filewatch"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
)

// fileSettle is how long a changed cluster file must be stable before a client loads it.
const fileSettle = time.Second

// Reload reads the configuration, cluster and key files again. If the key and the settings
// are unchanged, it returns c. Otherwise it returns a new client that inherits c's nodes,
// certificates and disagreements; c keeps working, and the caller closes it once its operations have ended.
//
// It fails if a file is invalid, or if a node that responds to c does not respond to the new
// client, for example because its operator has not added the new key. It is safe for
// concurrent use. A changed cluster file alone needs no Reload.
func (c *Client) Reload(ctx context.Context) (*Client, error) {
	if c.life.Err() != nil {
		return nil, ErrClosed
	}
	m, old := c.membership, &c.opts
	if m == nil || old.file == "" {
		return c, nil
	}
	o, err := resolve(append(slices.Clip(old.given), WithConfigFile(old.file)))
	if err != nil {
		return nil, err
	}
	if o.cluster != nil {
		if err := m.setCluster(o.cluster); err != nil {
			return nil, fmt.Errorf("%s: %w", o.clusterFile, err)
		}
	}
	if o.key.Equal(old.key) && o.timeout == old.timeout && o.minThreshold == old.minThreshold && o.quic == old.quic &&
		o.postQuantum == old.postQuantum && o.pinned == old.pinned && o.keyset == old.keyset && o.clusterFile == old.clusterFile &&
		o.checks == old.checks {
		return c, nil
	}
	next, err := newClient(o, c)
	if err != nil {
		return nil, err
	}
	if err := next.canReplace(ctx, c); err != nil {
		return nil, errors.Join(err, next.close())
	}
	return next, nil
}

// canReplace checks that c reaches some node, and every node that old reaches.
func (c *Client) canReplace(ctx context.Context, old *Client) error {
	before, err := old.Status(ctx)
	if err != nil {
		return err
	}
	reached := map[string]bool{}
	for _, n := range before {
		reached[n.Name] = n.Err == nil
	}
	now, err := c.Status(ctx)
	if err != nil {
		return err
	}
	var failed []error
	lost := false
	for _, n := range now {
		switch {
		case errors.Is(n.Err, p2p.ErrExchange) && !old.opts.postQuantum:
			// The setting is meant to shut this node out; failing would leave it in use.
			c.membership.log.Warn("no longer using a node", "error", n.Err)
		case n.Err != nil:
			failed, lost = append(failed, errors.New(n.String())), lost || reached[n.Name]
		}
	}
	if lost || len(failed) == len(now) {
		return fmt.Errorf("client: nodes do not respond to key %v; if it is new, run `tae-node client add-key` on each, then reload again: %w",
			config.PublicKey(c.self), errors.Join(failed...))
	}
	return nil
}

// watchFile applies changes of the cluster file until the client is closed.
func (m *membership) watchFile(file string) {
	load := func(s filewatch.Snapshot) error {
		var cluster *config.Cluster
		err := s.Read(func() (err error) {
			cluster, err = config.LoadCluster(file)
			return err
		})
		if err != nil {
			return err
		}
		return m.setCluster(cluster)
	}
	report := func(err error) {
		if !errors.Is(err, filewatch.ErrAbsent) { // a program may read it from a pipe, or remove it after Open
			m.log.Warn("ignored a change of the cluster file", "file", file, "error", err)
		}
	}
	filewatch.Watcher{Files: []string{file}, Settle: fileSettle, Load: load, Report: report}.Run(m.c.life)
}
