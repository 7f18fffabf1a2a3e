package doctor

import (
	"context"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/daemon"
)

// An Observation is a report with the data behind it. What could not be read is nil, and a
// finding says why.
type Observation struct {
	Report
	Config  *config.Node
	Cluster *config.Cluster
	Policy  *config.Policy
	Status  *admin.NodeStatus
	Others  []admin.NodeAnswer

	Approved bool                // Cluster and Policy have the clients of an approved access file
	Access   *admin.AccessStatus // also nil without access_approvals
}

// Observe runs the checks of Node that can be repeated every few seconds: it opens no key
// files and does not verify the audit log. Peers have peerWait to respond.
func Observe(ctx context.Context, dir, software string, peerWait time.Duration) *Observation {
	o := new(Observation)
	defer o.done()
	loaded, err := daemon.Load(dir)
	if err != nil {
		o.fail("configuration", "correct the file, then validate it", "%v", err)
		o.command("config", "validate")
		return o
	}
	cfg, rules := loaded.Settings, loaded.Rules()
	cluster, policy := rules.Cluster, rules.Policy
	o.Config, o.Cluster, o.Policy, o.Approved = cfg, cluster, policy, rules.Approved.File != nil
	o.site = SiteOf(dir, cfg, cluster)
	o.accessFiles(loaded)
	o.permissions(dir, cfg)
	o.space(dir)
	o.space(cfg.Audit.Dir)
	if cfg.Audit.Off {
		o.record(cfg)
	}
	o.reporters(cfg, cluster)
	p := askProcess(ctx, dir)
	status := p.status
	var others []admin.NodeAnswer
	if status != nil {
		others, err = admin.Look(ctx, dir, peerWait)
	}
	o.diagnose(p, others)
	o.running(dir, cluster, p)
	if status == nil {
		return o
	}
	o.grants(cfg, policy, o.enforced(ctx, dir, policy))
	if cfg.AccessApprovals > 0 {
		o.Access = o.askVersions(ctx, dir)
	}
	if err != nil {
		o.fail("process", "check the node's log", "%v", err)
		return o
	}
	o.Status, o.Others = status, others
	o.answers(dir, cluster, cfg, p, others, software)
	o.drift(ctx, dir, nil, status, others, peerWait)
	return o
}
