package doctor

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// holders describes one keyset that some node knows.
type holders struct {
	name    string
	members int // 0 if the keyset is active or disabled nowhere
}

// holdings finds nodes that lack a keyset or do not serve it. A node restored from an older
// backup cannot tell this from its own files. list has every node, this one last.
func (r *Report) holdings(list []admin.NodeAnswer) {
	keysets := map[string]holders{}
	var reports []serving.Report
	for _, n := range list {
		reports = append(reports, reportOf(n))
		for _, k := range n.Keysets {
			suspended := k.Kind == keystate.Disabled && r.ofNode() // a client may have lost its right on some members
			if k.Kind == keystate.Active || suspended {
				keysets[k.ID] = holders{name: k.Name, members: k.N}
			} else if _, known := keysets[k.ID]; !known {
				keysets[k.ID] = holders{name: k.Name}
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(keysets)) {
		r.holding(keysets[id], serving.Of(serving.Current(id, reports), reports))
	}
}

func (r *Report) holding(h holders, list serving.Members) {
	check := "keyset " + h.name
	var lacking []string
	for _, m := range list {
		switch m.Reason {
		case serving.Missing:
			lacking = append(lacking, m.Node)
		case serving.Stalled:
			r.fail(check, "see `tae-node keyset list` on "+m.Node, "at %s: %s", m.Node, m.Text)
		}
	}
	name := nameInCommand(h.name)
	// A status has the number of members, not their names.
	repair := "run `tae-node keyset repair " + name + "` on each member that lacks it"
	switch missing := len(lacking) - (len(list) - h.members); {
	case missing <= 0 || len(lacking) == 0:
	case h.members == len(list):
		r.fail(check, repair, "missing at %s", strings.Join(lacking, ", "))
		if slices.Contains(lacking, list[len(list)-1].Node) {
			r.command("keyset", "repair", name)
			if r.ofNode() {
				r.offer(r.site.repair(name))
			}
		}
	default:
		r.warn(check, repair, "%d of its %d members are missing; nodes without it: %s", missing, h.members, strings.Join(lacking, ", "))
		if r.ofNode() && slices.Contains(lacking, r.site.Node) {
			remedy := r.site.repair(name)
			remedy.Advice = "if `tae-node keyset list` on a member names this node, " + remedy.Advice
			r.offer(remedy)
		}
	}
}

// nameInCommand returns a keyset name that a peer reported, or a placeholder if it is invalid:
// the operator may paste a remedy into a shell.
func nameInCommand(name string) string {
	if protocol.CheckName(name) != nil {
		return "NAME"
	}
	return name
}

var keysetIDPattern = lazyregexp.New(`^[0-9a-f]{32}`)

// ownHoldings returns this node's entry for holdings, from its status if it runs and else
// from its stored files.
func ownHoldings(name, dir string, status *node.AdminStatus) admin.NodeAnswer {
	own := admin.NodeAnswer{Name: name}
	if status == nil {
		files, _ := os.ReadDir(filepath.Join(dir, "keysets")) // another check reports errors
		for _, f := range files {
			id := keysetIDPattern().FindString(f.Name())
			own.Keysets = append(own.Keysets, admin.KeysetState{ID: id})
		}
		return own
	}
	for _, k := range status.Keysets {
		own.Keysets = append(own.Keysets, admin.KeysetState{ID: k.ID, Name: k.Name, N: k.N, State: k.State, Kind: k.Kind,
			Epoch: k.Epoch, Attempt: k.Attempt})
	}
	return own
}
