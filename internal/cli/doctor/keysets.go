package doctor

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// holders are the responding nodes that know one keyset.
type holders struct {
	name    string
	members int                 // 0 if the keyset is active nowhere
	states  map[string][]string // by node
}

// holdings finds nodes that lack a keyset or do not serve it. A node restored from an older
// backup cannot tell this from its own files. list has every node, this one last.
func (r *Report) holdings(list []admin.NodeAnswer) {
	keysets := map[string]*holders{}
	for _, n := range list {
		for _, k := range n.Keysets {
			h := keysets[k.ID]
			if h == nil {
				h = &holders{name: k.Name, states: map[string][]string{}}
				keysets[k.ID] = h
			}
			if k.Kind == keystate.Active {
				h.name, h.members = k.Name, k.N
			}
			h.states[n.Name] = append(h.states[n.Name], k.State)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(keysets)) {
		r.holding(keysets[id], list)
	}
}

func (r *Report) holding(h *holders, list []admin.NodeAnswer) {
	check := "keyset " + h.name
	var lacking []string
	for _, n := range list {
		if states := h.states[n.Name]; n.Error == "" && len(states) == 0 {
			lacking = append(lacking, n.Name)
		} else if why := unserved(states); why != "" {
			r.fail(check, "see `tae-node keyset list` on "+n.Name, "at %s: %s", n.Name, why)
		}
	}
	name := nameInCommand(h.name)
	// A status has the number of members, not their names.
	repair := "run `tae-node keyset repair " + name + "` on each member that lacks it"
	switch missing := len(lacking) - (len(list) - h.members); {
	case missing <= 0 || len(lacking) == 0:
	case h.members == len(list):
		r.fail(check, repair, "missing at %s", strings.Join(lacking, ", "))
		if slices.Contains(lacking, list[len(list)-1].Name) {
			r.command("keyset", "repair", name)
		}
	default:
		r.warn(check, repair, "%d of its %d members are missing; nodes without it: %s", missing, h.members, strings.Join(lacking, ", "))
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

// unserved returns why a member with epochs in these states does not serve the keyset, or "".
func unserved(states []string) (why string) {
	for _, state := range states {
		switch {
		case protocol.IsActive(state), keystate.Parse(state) == keystate.Left:
			return ""
		case keystate.Parse(state) == keystate.NotServed, keystate.Parse(state) == keystate.Damaged:
			why = state
		}
	}
	return why
}

var keysetIDPattern = regexp.MustCompile(`^[0-9a-f]{32}`)

// ownHoldings returns this node's entry for holdings, from its status if it runs and else
// from its stored files.
func ownHoldings(name, dir string, status *node.AdminStatus) admin.NodeAnswer {
	own := admin.NodeAnswer{Name: name}
	if status == nil {
		files, _ := os.ReadDir(filepath.Join(dir, "keysets")) // another check reports errors
		for _, f := range files {
			id := keysetIDPattern.FindString(f.Name())
			own.Keysets = append(own.Keysets, admin.KeysetState{ID: id})
		}
		return own
	}
	for _, k := range status.Keysets {
		own.Keysets = append(own.Keysets, admin.KeysetState{ID: k.ID, Name: k.Name, N: k.N, State: k.State, Kind: k.Kind})
	}
	return own
}
