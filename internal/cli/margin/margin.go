// Package margin counts how many more nodes may fail before a client loses a keyset, by what
// the nodes report about themselves and about the client's rights.
package margin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/protocol"
)

// A Margin is the state of one epoch of a keyset for one client.
//
// A right counts as the client's if some member grants it, unless so many deny it that it could
// never have a quorum: that is how operators revoke one. A node that does not report rights
// counts as granting them.
type Margin struct {
	// Spare is the number of members that may fail before the keyset, or one of the client's
	// rights, has no quorum. It is negative if that has happened.
	Spare int
	// Short lists the client's rights that have no quorum now.
	Short []string
	// Revoked lists the rights that some members grant, but never enough.
	Revoked []string
	// Missing lists, by node name, the rights that it denies and another member grants.
	Missing map[string][]string
	// Writes counts for encryption under full checks, which Spare does not.
	Writes Writes
	// Withdrawn says that t members have disabled or deleted the keyset, so that no margin of it is a fault.
	Withdrawn bool
}

// A Cluster holds the statuses of the nodes, parsed.
type Cluster struct {
	nodes     []client.NodeStatus
	reports   []serving.Report
	withdrawn map[string]bool
}

// Parse prepares the statuses for questions about any number of keysets.
func Parse(nodes []client.NodeStatus) Cluster {
	reports := reportsBy(nodes, func(k client.KeysetStatus) string { return k.ID })
	return Cluster{nodes: nodes, reports: reports, withdrawn: WithdrawnNames(nodes)}
}

// WithdrawnNames returns the keysets that t nodes have disabled or deleted.
func WithdrawnNames(nodes []client.NodeStatus) map[string]bool {
	return serving.WithdrawnNames(reportsBy(nodes, func(k client.KeysetStatus) string { return k.Name }))
}

func reportsBy(nodes []client.NodeStatus, identify func(client.KeysetStatus) string) (reports []serving.Report) {
	for _, n := range nodes {
		entries := make([]serving.Entry, len(n.Keysets))
		for i, k := range n.Keysets {
			epoch := serving.Epoch{Keyset: identify(k), Number: k.Epoch, Attempt: k.Attempt}
			entries[i] = serving.Entry{Epoch: epoch, State: keystate.Parse(k.State), Text: k.State, T: k.T}
		}
		r := serving.NewReport(n.Name, entries)
		r.Silent = n.Err != nil
		reports = append(reports, r)
	}
	return reports
}

// Members returns which nodes serve the epoch that k describes.
func (c Cluster) Members(k client.KeysetStatus) serving.Members {
	return serving.Of(serving.Epoch{Keyset: k.ID, Number: k.Epoch, Attempt: k.Attempt}, c.reports)
}

// Of returns the margin of the epoch that k describes.
func (c Cluster) Of(k client.KeysetStatus) Margin {
	var active, denying []client.NodeStatus // the latter deny everything
	for i, member := range c.Members(k) {
		switch member.Reason {
		case serving.Serves:
			active = append(active, c.nodes[i])
		case serving.Denied:
			denying = append(denying, c.nodes[i])
		}
	}
	m := Margin{Spare: len(active) - max(k.T, 1)} // damaged files tell no threshold
	m.Withdrawn = c.withdrawn[k.Name]
	for _, right := range rights.All {
		able, granted, lacking := 0, false, slices.Clone(denying)
		for _, n := range active {
			has := slices.Contains(n.Rights[k.Name], right)
			if granted = granted || has; has || n.Rights == nil {
				able++
			} else {
				lacking = append(lacking, n)
			}
		}
		if granted {
			m.count(right, k, able, lacking)
		}
	}
	if !slices.Contains(m.Revoked, rights.Encrypt) {
		m.Writes = writesOf(k, active)
	}
	return m
}

func (m *Margin) count(right string, k client.KeysetStatus, able int, lacking []client.NodeStatus) {
	for _, n := range lacking {
		if m.Missing == nil {
			m.Missing = map[string][]string{}
		}
		m.Missing[n.Name] = append(m.Missing[n.Name], right)
	}
	if len(lacking) > k.N-k.T {
		m.Revoked = append(m.Revoked, right)
		return
	}
	if m.Spare = min(m.Spare, able-k.T); able < k.T {
		m.Short = append(m.Short, right)
	}
}

// All returns the margin of every keyset that a node reports as active, by name. Where nodes
// disagree, it takes the description that most of them give.
func All(nodes []client.NodeStatus) map[string]Margin {
	votes, best := map[client.KeysetStatus]int{}, map[string]client.KeysetStatus{}
	for _, n := range nodes {
		voted := map[string]bool{}
		for _, k := range n.Keysets {
			if !protocol.IsActive(k.State) || voted[k.Name] {
				continue
			}
			voted[k.Name], k.State = true, ""
			if votes[k]++; votes[k] > votes[best[k.Name]] {
				best[k.Name] = k
			}
		}
	}
	cluster := Parse(nodes)
	margins := make(map[string]Margin, len(best))
	for name, k := range best {
		margins[name] = cluster.Of(k)
	}
	return margins
}

// Gaps describes Missing and Revoked, or returns "" if all members agree on the client's rights.
func (m Margin) Gaps() string {
	var parts []string
	for _, node := range slices.Sorted(maps.Keys(m.Missing)) {
		parts = append(parts, fmt.Sprintf("%s does not let this client %s", node, strings.Join(m.Missing[node], " or ")))
	}
	if len(m.Revoked) > 0 {
		parts = append(parts, "too few members remain that let it "+strings.Join(m.Revoked, " or "))
	}
	return strings.Join(parts, "; ")
}
