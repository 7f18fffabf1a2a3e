package main

import (
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/testing/generated"
)

func TestReferencePages(t *testing.T) {
	// An empty configuration, whose empty name is that of the cluster's only member.
	defaults := daemon.Settings(new(config.Node), &config.Cluster{Members: []config.Member{{Index: 1}}})

	generated.Check(t, "commands.md", "tae-node", generated.Commands(root()))
	generated.Check(t, "settings.md", "tae-node", generated.Settings(t, "Node", defaults))
	generated.Check(t, "metrics.md", "tae-node", generated.Metrics(t, "internal/node"))
}

func TestJSONFieldsInReference(t *testing.T) {
	// The keysets are those of keyset list. Only admin.ArchiveStatus fills the other two fields.
	generated.CheckFields[statusOutput](t, "tae-node status", "keysets.", "exposures", "will_follow")
	generated.CheckFields[admin.KeysetInfo](t, "tae-node keyset list")
	generated.CheckFields[listedClient](t, "tae-node client list")
}
