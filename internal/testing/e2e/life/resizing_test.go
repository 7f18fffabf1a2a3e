//go:build system

package life

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// This file has the procedures that reshare tae3 keysets.

const resizingPage = "operations/resizing.md"

// edit returns a script that changes a file in a node's directory, and keeps its mode.
func edit(file, sedScript string) string {
	return fmt.Sprintf("sed -E '%s' node/%s > edited; cat edited > node/%[2]s\n", sedScript, file)
}

func (m *model) approvalsEdit() string {
	return edit("node.yaml", fmt.Sprintf(`s/^(access_approvals:) [0-9]+/\1 %d/`, m.threshold))
}

func (m *model) termsEdit() string {
	return edit("policy.yaml", fmt.Sprintf(`s/(threshold:) [0-9]+/\1 %d/`, m.threshold))
}

// setApprovals restarts the nodes one at a time.
func (l *life) setApprovals(nodes []string) {
	for _, node := range nodes {
		l.run(node, l.approvalsEdit())
		l.stopNode(node)
		l.startNodes(node)
		l.await(commandsWork, func() error { return probe(l.ops[node]) })
	}
	l.monitor.close(nodeIsDown, signUpClient)
}

// setTerms gives new tenants the model's threshold.
func (l *life) setTerms(nodes []string) {
	l.monitor.open(termsDiffer, signUpClient)
	l.runAll(nodes, l.termsEdit())
	for _, node := range nodes {
		l.require(commandsWork, l.processes[node].Process.Signal(syscall.SIGHUP))
	}
	l.insist(commandsWork, nodes[0], "tae-node doctor --dir node | grep '^ok *terms'")
	l.monitor.close(termsDiffer, signUpClient)
}

func (l *life) grow(args []string) {
	const heading = "## Grow"
	newcomer := l.resized.newcomer
	l.everResized = true
	members, isListed := without(l.nodes, newcomer), l.processes[newcomer] != nil
	if l.resized.threshold {
		listed := slices.Concat(members, when(isListed, []string{newcomer}))
		l.setApprovals(listed)
		file := l.accessFile()
		for _, node := range members {
			l.Save(node, "access.yaml", file)
			l.run(node, l.page(resizingPage, heading, "access approve"))
		}
		l.monitor.open(minimumIsLow, signUpClient)
		l.setTerms(listed)
	}
	if !isListed {
		l.enlist()
	}
	first := l.overtakeReshare(args, heading, members[0], "--members n1,n2,n3,n4,n5 --threshold 3")
	l.followNotes(l.reshareAll(heading, "keyset reshare", members[0], "--members n1,n2,n3,n4,n5 --threshold 3", l.termsFlags()))
	if first != nil {
		l.followNotes(first)
	}
	l.monitor.close(minimumIsLow, signUpClient)
	l.confirmBackups(newcomer)
	l.finishResizing()
	if l.resized.threshold { // the guide's step for clients that run only now and then
		l.giveClusterFile("rotator")
	}
}

func (l *life) shrink(args []string) {
	const heading = "## Shrink"
	leaver := args[0]
	l.everResized = true
	listed := append(slices.Clone(l.nodes), leaver)
	l.runAll(listed, l.page(resizingPage, heading, "set-min-threshold"))
	if l.resized.threshold {
		l.setTerms(listed)
	}
	l.overtakeReshare(args, heading, l.nodes[0], "--members n1,n2,n3,n4 --threshold 2")
	remove := func(nodes []string) (failed []string, err error) {
		reshared := l.reshareAll(heading, "keyset reshare", l.nodes[0], "--members n1,n2,n3,n4 --threshold 2", l.termsFlags())
		l.monitor.open(termsDiffer, signUpClient)
		jobs := l.each(nodes, func(node string) string {
			return l.either(node, l.page(resizingPage, heading, "cluster remove", "n5", leaver), reshared)
		})
		for i, j := range jobs {
			failed = append(failed, when(j.err != nil, nodes[i:i+1])...)
		}
		return failed, failures(jobs)
	}
	failed, err := remove(l.nodes)
	if err != nil && l.walkIns.waiting != "" {
		l.await(commandsWork, l.unfinishedSignUp)
		_, err = remove(failed)
	}
	l.require(commandsWork, err)
	l.stopNode(leaver)
	l.monitor.close(termsDiffer, signUpClient)
	l.monitor.close(nodeIsDown, signUpClient)
	if l.resized.threshold {
		l.setApprovals(l.nodes)
		l.approve()
	}
	l.run(leaver, "rm -r node passphrase")
	if l.resized.hadKeys {
		l.acknowledge(l.nodes...) // the guide has that before the destructions
		l.evictEpochs(true)
		renewal := l.try(l.nodes[0], "tae-node doctor --json --dir node")
		for _, f := range l.findings(renewal) {
			if remedy, found := l.choose(f); found && f.Check == "replacement" {
				l.follow(remedy)
			}
		}
		l.endExposure(leaver, l.nodes)
	}
	l.finishResizing()
}

// overtakeReshare returns the proposer's first command if the step is overtaken, and otherwise nil. flags are those on the page.
func (l *life) overtakeReshare(args []string, heading, proposer, flags string) (first *job) {
	if !isOvertaken(args) {
		return nil
	}
	l.overtake(func() {
		first = l.try(proposer, l.page(resizingPage, heading, "keyset reshare", flags, l.termsFlags(), "--dir", "--no-wait --json --dir"))
		l.require(commandsWork, first.err)
	})
	return first
}

func (l *life) unfinishedSignUp() error {
	return l.everyEpoch(l.nodes, func(_ string, k admin.KeysetInfo) error {
		if k.Name == l.walkIns.waiting && k.Kind != keystate.Active {
			return errors.New("it is not active")
		}
		return nil
	})
}

func (l *life) refresh([]string) {
	l.followNotes(l.reshareAll("## Refresh the shares", "keyset refresh", l.founders()[0]))
}

func (m *model) termsFlags() string {
	return "--members " + strings.Join(m.nodes, ",") + " " + m.thresholdFlag()
}

// reshareAll has one operator propose, and the others accept until that command returns.
func (l *life) reshareAll(heading, verb, proposer string, terms ...string) *job {
	proposal := l.begin(proposer, l.page(resizingPage, heading, verb, append(terms, "--dir", "--json --dir")...))
	accept := l.page(resizingPage, heading, "keyset accept", append(terms, "--from n1", "--from "+proposer)...)
	l.await(commandsWork, func() error {
		if proposal.finished() {
			return nil
		}
		return errors.Join(errors.New("the proposer still waits"), failures(l.together(l.asked(), accept)))
	})
	l.require(commandsWork, proposal.err)
	l.app.runReplica() // a new client must find the keysets before the guide's next step too
	return proposal
}

// followNotes runs the commands that a reshare has printed. Its other findings only inform.
func (l *life) followNotes(reshared *job) {
	for _, f := range l.findings(reshared) {
		if remedy, found := l.choose(f); found {
			l.follow(remedy)
		}
	}
}

// asked returns the nodes on which a proposal awaits the operator.
func (l *life) asked() []string {
	return slices.DeleteFunc(l.running(), func(node string) bool {
		status, err := l.status(node)
		l.require(commandsWork, err)
		return !slices.ContainsFunc(status.Keysets, admin.Pending)
	})
}

func (l *life) finishResizing() {
	l.acknowledge(l.nodes...)
	l.checkKept()
	l.keepSchedule()
	l.updateKeyMachines()
}
