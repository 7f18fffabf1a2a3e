package doctor

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/drift"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/setup"
)

// drift compares this node's clients and rights with those of the nodes that have responded. The
// running node asks if it has loaded the cluster file, or if key is nil; see others.
func (r *Report) drift(ctx context.Context, dir string, key ed25519.PrivateKey, status *admin.NodeStatus, list []admin.NodeAnswer, within time.Duration) {
	var responding []string
	for _, n := range list {
		if n.Error == "" {
			responding = append(responding, n.Name)
		}
	}
	loaded, err := daemon.Load(dir)
	if err != nil || len(responding) == 0 { // both have their findings
		return
	}
	rules, approved := loaded.Rules(), loaded.Access.InForce.HasFile()
	cluster, policy := rules.Cluster, rules.Policy
	var result drift.Result
	switch {
	case status != nil && status.ClusterHash == fmt.Sprintf("%x", cluster.Hash()):
		result, err = admin.AskDrift(ctx, dir, responding, within)
	case key != nil:
		ctx, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		result, err = daemon.DriftFrom(ctx, loaded.Settings, cluster, policy, key, responding)
	default:
		return // the node would compare another file than this one, which has its finding
	}
	if err != nil { // the verdict on the hashes stands
		r.ok(clientsCheck, "not compared with the other nodes: %v", err)
		return
	}
	r.terms(policy, list, result.Terms)
	if approved {
		// Clients then differ by a version, which has its own finding, or by a key that an operator denies on purpose.
		for node, peer := range result.Peers {
			peer.Keys = nil
			result.Peers[node] = peer
		}
		r.explainClusterFile(cluster, list, result)
		return
	}
	r.explainClusterFile(cluster, list, result)
	r.differingRights(list, result)
	if loaded.Settings.AccessApprovals == 0 { // otherwise the node refuses those commands, and the first version ends the differences
		r.adviseOnClients(dir, &setup.Access{Cluster: cluster, Policy: policy}, result.Outvoted)
	}
}

const clientsCheck = "clients"

// explainClusterFile replaces the verdict on the hashes with one that says what differs.
func (r *Report) explainClusterFile(cluster *config.Cluster, list []admin.NodeAnswer, result drift.Result) {
	others := otherHashes(cluster, list)
	if len(others) == 0 {
		return
	}
	var differing, inNodes, unknown []string
	clients := map[string]bool{}
	for _, node := range others {
		peer, compared := result.Peers[node]
		switch {
		case !compared:
			unknown = append(unknown, node)
		case peer.Nodes:
			inNodes = append(inNodes, node)
		case len(peer.Keys) == 0: // only in the order of a client's keys
			continue
		}
		differing = append(differing, node)
		for _, client := range peer.Keys {
			clients[client] = true
		}
	}
	r.dropClusterFile()
	if len(differing) == 0 {
		r.ok(clusterFile, "has the same nodes as all reachable nodes")
		return
	}
	text, remedies := differsText(cluster, differing), []string{}
	if len(inNodes) > 0 {
		text += "; the nodes, their addresses or min_threshold differ on " + strings.Join(inNodes, ", ")
		remedies = append(remedies, cmp.Or(r.missedChange.remedy, "compare the members in the files, and run the missed `tae-node cluster` command on the node that is behind"))
	}
	if len(clients) > 0 {
		text += "; these clients differ: " + admin.Abridge(slices.Sorted(maps.Keys(clients)), ", ")
		remedies = append(remedies, "`tae-node doctor` on a node that most others contradict prints the `tae-node client` commands for it; "+
			"without a majority, compare `tae-node client list`")
	}
	if len(unknown) > 0 {
		text += "; there are no details from " + strings.Join(unknown, ", ")
		remedies = append(remedies, compareByHand)
	}
	r.fail(clusterFile, strings.Join(remedies, "; "), "%s", text)
}

// differingRights is never a warning, because operators may differ on purpose.
func (r *Report) differingRights(list []admin.NodeAnswer, result drift.Result) {
	var differences []string
	same := 0
	for _, n := range list {
		switch peer, compared := result.Peers[n.Name]; {
		case len(peer.Rights) > 0:
			differences = append(differences, fmt.Sprintf("%s (%s)", n.Name, admin.Abridge(peer.Rights, ", ")))
		case compared && len(peer.Keys) == 0:
			same++
		}
	}
	if len(differences) > 0 {
		r.ok(clientsCheck, "permanent rights differ on %s, as each operator may decide", strings.Join(differences, ", "))
	} else if same > 0 {
		r.ok(clientsCheck, "the same keys and permanent rights on %d other nodes", same)
	}
}

// adviseOnClients names each client on which most other nodes agree against this one, with the
// commands that would match them. It is the only advice to change this node's clients.
func (r *Report) adviseOnClients(dir string, files *setup.Access, outvoted []drift.Outvoted) {
	var unexplained []string
	// Removals go first: a key may have passed from a removed client to a new one.
	for _, removals := range []bool{true, false} {
		for _, o := range outvoted {
			switch {
			case o.Theirs == nil && removals:
				unexplained = append(unexplained, o.Client)
			case o.Theirs != nil && (len(o.Theirs.Keys) == 0) == removals:
				r.adviseOnClient(dir, files, o)
			}
		}
	}
	if len(unexplained) > 0 {
		r.warn(clientsCheck, fmt.Sprintf("run this again, since it explains %d clients at a time, or compare `tae-node client list`", drift.MaxExplained),
			"most other nodes also have other keys or rights for %s", admin.Abridge(unexplained, ", "))
	}
}

func (r *Report) adviseOnClient(dir string, files *setup.Access, o drift.Outvoted) {
	own, theirs := drift.AccessOf(files.Cluster, files.Policy, o.Client), *o.Theirs
	var what string
	switch {
	case own.Digest() == theirs.Digest():
		return // the files are mended, and the node has yet to load them
	case len(theirs.Keys) == 0:
		what = "do not list it"
	case len(own.Keys) == 0:
		what = "list it, and this node does not"
	case own.Digest().Keys != theirs.Digest().Keys:
		what = "have other keys for it"
	default:
		what = "give it other rights"
	}
	if len(o.Allies) > 0 {
		what += "; this node agrees with " + strings.Join(o.Allies, ", ")
	}
	steps := files.StepsToMatch(o.Client, theirs)
	remedy := "if this node has missed a change, run these commands in order"
	if slices.ContainsFunc(steps, setup.Step.Adds) {
		remedy = "ask their operators first, because these commands add a key or a right; if you removed this on purpose, the others must do so too; " + remedy
	}
	r.warn("client "+o.Client, remedy, "%s %s", strings.Join(o.By, ", "), what)
	var commands []string
	for _, step := range steps {
		commands = append(commands, step.Command(dir))
	}
	r.script(commands...)
}
