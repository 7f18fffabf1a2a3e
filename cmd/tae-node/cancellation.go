package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/node/admin"
)

// explainCancellation says what --cancel has done, and which members it has not put back in service.
func explainCancellation(c *cobra.Command, order admin.Erasure, outcomes ...operator.Outcome) {
	var kept []admin.KeysetInfo
	for _, o := range outcomes {
		if order.Cancel && o.Err == nil {
			kept = append(kept, *o.Info)
		}
	}
	if len(kept) == 0 {
		return
	}
	cli.Warnf(c.ErrOrStderr(), "--cancel stops every member's wait until you order it again here with --after; "+
		"run it on every member, since it can be lost with this node")
	others, err := admin.Look(c.Context(), c.Flag("dir").Value.String(), 0)
	if err != nil {
		cli.Warnf(c.ErrOrStderr(), "cannot tell which members still refuse to decrypt: %v", err)
	}
	refusing, unknown := operator.StillRefusing(kept, others)
	if len(refusing) > 0 {
		cli.Warnf(c.ErrOrStderr(), "decryption is still refused by %s; run this command there too, and see `tae-node keyset list` if you have",
			strings.Join(refusing, ", "))
	}
	if len(unknown) > 0 {
		cli.Warnf(c.ErrOrStderr(), "no response about it from %s; run this command there too", strings.Join(unknown, ", "))
	}
}
