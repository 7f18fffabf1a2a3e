//go:build system

package life

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/node/admin"
)

// An outdatedWait is a week's wait that doctor's advice has begun for an epoch that a former member had, as after a
// restore or a sign-up during an eviction. No step ends it, and doctor rightly warns of that member's disk meanwhile.
type outdatedWait struct {
	node  string
	epoch epoch
}

// scheduled returns the destructions for which some nodes are waiting.
func (l *life) scheduled(nodes ...string) (waits []outdatedWait) {
	l.require(commandsWork, l.everyEpoch(nodes, func(node string, k admin.KeysetInfo) error {
		if k.Destruction != nil && !k.Destruction.State.NeedsOperator() {
			waits = append(waits, outdatedWait{node, epoch{k.Name, k.Epoch}})
		}
		return nil
	}))
	return waits
}

// followFinding follows the remedy of a node's finding, and records the outdated waits that this begins.
func (l *life) followFinding(node string, f doctor.JSONFinding, remedy admin.Remedy) {
	ofFormerMember := f.Check == "members" || f.Check == "replacement"
	if !l.longWaits || !ofFormerMember {
		l.follow(remedy)
		return
	}

	before := l.scheduled(node)
	l.follow(remedy)
	for _, w := range l.scheduled(node) {
		if !slices.Contains(before, w) {
			l.outdatedWaits = append(l.outdatedWaits, w)
		}
	}
}

// onlyOutdatedWaitsRemain reports whether outdated waits still run, and nothing else keeps a former member's keys valid.
func (l *life) onlyOutdatedWaitsRemain() bool {
	if len(l.outdatedWaits) == 0 {
		return false
	}
	nodes := slices.DeleteFunc(slices.Clone(l.nodes), func(node string) bool { return l.processes[node] == nil })
	running := slices.DeleteFunc(l.scheduled(nodes...), func(w outdatedWait) bool { return !slices.Contains(l.outdatedWaits, w) })

	for _, node := range nodes {
		status, err := l.status(node)
		l.require(commandsWork, err)
		for _, e := range status.Exposures {
			if slices.ContainsFunc(e.Keysets, func(k admin.KeysetExposure) bool { return !explains(running, node, k) }) {
				return false
			}
		}
	}
	return len(running) > 0
}

// explains reports whether some waits account for all that a node counts as exposed in a keyset.
func explains(waits []outdatedWait, node string, k admin.KeysetExposure) bool {
	if !k.Unfinished || k.Stage == admin.StageMember {
		return true
	}
	for _, number := range k.Retired {
		if !slices.Contains(waits, outdatedWait{node, epoch{k.Name, number}}) {
			return false
		}
	}
	inKeyset := func(w outdatedWait) bool { return w.epoch.keyset == k.Name }
	return !k.Step.Owed() && slices.ContainsFunc(waits, inKeyset)
}

// describesOutdatedWait reports whether a finding only warns of what outdated waits will end.
func (l *life) describesOutdatedWait(f doctor.JSONFinding) bool {
	ofFormerMember := f.Check == "replacement" || f.Check == "members" && strings.Contains(f.Text, "a former member had")
	return f.Level == doctor.Warn && ofFormerMember && len(f.Remedies) == 0 && (l.awaitsWalkIns(f) || l.onlyOutdatedWaitsRemain())
}

var exposedWalkIns = regexp.MustCompile(`valid keys of (tenant-w\d(, tenant-w\d)*)$`)

// awaitsWalkIns reports whether a finding advises waiting, and names only walk-ins for which a wait runs. The model
// cannot know that an added node got their keys before it left, and another eviction may be open beside that.
func (l *life) awaitsWalkIns(f doctor.JSONFinding) bool {
	match := exposedWalkIns.FindStringSubmatch(f.Text)
	if !l.longWaits || match == nil || !strings.HasPrefix(f.Remedy, "wait for the scheduled destructions") {
		return false
	}
	waits := l.scheduled(slices.Collect(maps.Keys(l.processes))...)
	for name := range strings.SplitSeq(match[1], ", ") {
		if !slices.ContainsFunc(waits, func(w outdatedWait) bool { return w.epoch.keyset == name }) {
			return false
		}
	}
	return true
}
