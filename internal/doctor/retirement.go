package doctor

import (
	"fmt"
	"strings"

	"github.com/tae/tae/internal/config"
	"github.com/tae/tae/internal/node/admin"
)

func (r *Report) retirement(dir string, k *admin.KeysetInfo) {
	check, what, d := "keyset "+k.Name, fmt.Sprint("destruction of epoch ", k.Epoch), k.Destruction
	if k.Deletion != nil {
		what, d = "deletion", k.Deletion
	}
	switch {
	case d == nil && k.Disabled && admin.ParseState(k.State) == admin.StateActive:
		r.warn(check, "if that is not intended: tae-node keyset enable "+k.Name+" --dir "+dir, "disabled on this node")
		r.command("keyset", "enable", k.Name)
	case d == nil:
	case d.State == admin.DestructionOverdue:
		r.warn(check, "remove the cause; if a member stalls it for good, give --now in place of --after", "%s %v", what, d)
	case d.State.NeedsOperator():
		r.warn(check, fmt.Sprintf("see `tae-node keyset usage %s`, rotate what was missed, then run: %s --dir %s", k.Name, d.Command, dir), "%s %v", what, d)
		r.command(strings.Fields(strings.TrimPrefix(d.Command, "tae-node"))...)
	default:
		r.ok(check, "%s %v", what, d)
	}
}

func (r *Report) reporters(cfg *config.Node, cluster *config.Cluster) {
	for _, name := range cfg.Rotation.Reporters {
		if _, ok := cluster.Clients[name]; !ok {
			r.fail("rotation.reporters", "correct the name in node.yaml, or run `tae-node client add`", "%s is not a client, so no epoch is destroyed", name)
		}
	}
}
