package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/daemon"
)

// warnOfOwnSettings tells a joining node's operator what the cluster file does not bring.
func warnOfOwnSettings(c *cobra.Command, dir string) {
	cfg, _, _, err := daemon.Check(dir)
	if err != nil {
		return // the node's start reports it
	}
	var unset []string
	for _, s := range memberSettings(cfg) {
		if !s.set {
			unset = append(unset, s.name)
		}
	}
	if len(unset) > 0 {
		cli.Warnf(c.ErrOrStderr(), "node.yaml is not shared, and this one does not set %s; if the other members do, copy their lines", strings.Join(unset, ", "))
	}
}

// warnOfNewcomersGaps names the settings that this node has and a new member does not inherit.
func warnOfNewcomersGaps(c *cobra.Command, dir string) {
	if cfg, _, _, err := daemon.Check(dir); err == nil {
		var lines []string
		for _, s := range memberSettings(cfg) {
			if s.set {
				lines = append(lines, s.name+": "+s.value)
			}
		}
		if len(lines) > 0 {
			cli.Warnf(c.ErrOrStderr(), "the new node does not inherit settings; compare its node.yaml with these:\n  %s", strings.Join(lines, "\n  "))
		}
	}
}

type memberSetting struct {
	name, value string
	set         bool
}

// memberSettings returns the settings without which one member stalls rotation, erases early, or
// serves unchecked encryptions. Of those that are unset, it has only the ones that every node needs.
func memberSettings(n *config.Node) []memberSetting {
	duration := func(name string, d config.Duration) memberSetting {
		return memberSetting{name, units.FormatDuration(time.Duration(d)), d != 0}
	}
	r := n.Rotation
	all := []memberSetting{
		{"backup.dir", n.Backup.Dir, n.Backup.Dir != ""},
		duration("destroy.min_wait", n.Destroy.MinWait),
	}
	for _, refinement := range []memberSetting{
		{"auto_accept", "true", n.AutoAccept},
		duration("rotation.period", r.Period),
		duration("rotation.destroy_after", r.DestroyAfter),
		{"rotation.close_after", units.FormatDuration(r.OpenFor()), r.CloseAfter != nil},
		{"rotation.reporters", strings.Join(r.Reporters, ", "), len(r.Reporters) > 0},
		{"rotation.keysets", strings.Join(r.Keysets, ", "), len(r.Keysets) > 0},
		{"min_epoch_age", units.FormatDuration(n.EpochAge()), n.MinEpochAge != nil},
		{"access_approvals", fmt.Sprint(n.AccessApprovals), n.AccessApprovals > 0},
		{"order_approvals", fmt.Sprint(n.OrderApprovals), n.OrderApprovals > 0},
		{"require_full_checks", "['" + strings.Join(n.RequireFullChecks, "', '") + "']", len(n.RequireFullChecks) > 0},
	} {
		if refinement.set {
			all = append(all, refinement)
		}
	}
	return all
}
