package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/node/daemon"
)

// warnOfOwnSettings tells a joining node's operator what the cluster file does not bring.
func warnOfOwnSettings(c *cobra.Command, dir string) {
	cfg, _, _, err := daemon.Check(dir)
	if err != nil {
		return // the node's start reports it
	}
	if unset := cfg.MissingSettings(); len(unset) > 0 {
		cli.Warnf(c.ErrOrStderr(), "node.yaml is not shared, and this one does not set %s; if the other members do, copy their lines", strings.Join(unset, ", "))
	}
}

// warnOfNewcomersGaps names the settings that this node has and a new member does not inherit.
func warnOfNewcomersGaps(c *cobra.Command, dir string) {
	if cfg, _, _, err := daemon.Check(dir); err == nil {
		if lines := cfg.CommonSettings(); len(lines) > 0 {
			cli.Warnf(c.ErrOrStderr(), "the new node does not inherit settings; compare its node.yaml with these:\n  %s", strings.Join(lines, "\n  "))
		}
	}
}
