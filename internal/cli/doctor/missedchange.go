package doctor

import (
	"slices"
	"strings"
)

// A missedChange is a node with both an earlier epoch and another cluster file, as after a restore from
// before a replacement. Its file lists the node that was replaced, which the usual remedies would start,
// restore, or copy into the other files.
type missedChange struct {
	remedy string // empty if no node has missed one
	here   bool
}

func missedChangeOf(withOtherFile, ahead, behind []string) missedChange {
	among := func(nodes []string) string {
		differing := slices.DeleteFunc(slices.Clone(withOtherFile), func(node string) bool { return !slices.Contains(nodes, node) })
		return strings.Join(differing, " and ")
	}
	const catchUp = "start it again, and run `tae-node keyset repair --all` there"
	if sources := among(ahead); sources != "" {
		remedy := "this node has missed a change: stop it, give it the cluster file of " + sources + " if their operators confirm that, " + catchUp
		return missedChange{remedy: remedy, here: true}
	}
	if stale := among(behind); stale != "" {
		return missedChange{remedy: stale + " has missed a change: stop that node, give it this cluster file, " + catchUp}
	}
	return missedChange{}
}
