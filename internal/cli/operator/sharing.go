package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/cli/diagnosis"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// CheckSharing refuses members and thresholds that fit no keyset of a node. The node checks them for each keyset, but
// advice on a mistyped list would mislead.
func CheckSharing(s *admin.NodeStatus, to admin.NewSharing) error {
	problem := ""
	switch {
	case len(to.Members) == 0:
	case !slices.Contains(to.Members, s.Node):
		problem = s.Node + " is not among the members; run the command on a member that stays"
	case to.Threshold < 2 || to.Threshold > len(to.Members):
		problem = fmt.Sprintf("threshold %d does not fit %d members; it must be at least 2, and at most their number", to.Threshold, len(to.Members))
	}
	for i, name := range to.Members {
		if slices.Contains(to.Members[:i], name) {
			problem = fmt.Sprintf("--members has %.64q twice", name)
		} else if name != s.Node && !slices.ContainsFunc(s.Peers, func(p admin.PeerInfo) bool { return p.Name == name }) {
			problem = fmt.Sprintf("the cluster has no node %.64q; a new one needs `tae-node cluster add` first", name)
		}
	}
	if problem == "" {
		return nil
	}
	return exit.With(exit.Usage, errors.New(problem))
}

// Lacking returns the matching keysets of which only other nodes have keys, and those that t other members have deleted.
func Lacking(own []admin.KeysetInfo, others []admin.NodeAnswer, matches func(string) bool) (names []string, deleted map[string]admin.KeysetInfo) {
	own = slices.DeleteFunc(slices.Clone(own), func(k admin.KeysetInfo) bool { return k.Kind == keystate.Left })
	names, deleted = ToRepair(own, others, matches)
	present := admin.Names(own, func(k admin.KeysetInfo) bool { return admin.Held(k) || k.Kind.Generating() })
	return diagnosis.Without(names, present), deleted
}

// OtherLists returns those of the members whose cluster file has other nodes or another min_threshold than that of
// the node in dir. others are the statuses of its peers. A silent member is not among them.
func OtherLists(ctx context.Context, dir string, s *admin.NodeStatus, others []admin.NodeAnswer, members []string) (names []string, err error) {
	for _, n := range others {
		if n.Error == "" && n.ClusterHash != s.ClusterHash && slices.Contains(members, n.Name) {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	result, err := admin.AskDrift(ctx, dir, names, 5*time.Second) // the hash also covers the clients
	return slices.DeleteFunc(names, func(name string) bool { return !result.Peers[name].Nodes }), err
}
