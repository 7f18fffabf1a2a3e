//go:build system

package life

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// This file has the procedures in which only some operators act.

// dissent has some operators cancel a deletion whose wait, if short, then passes on the other nodes. The doctors'
// advice must lead to what the operators agree on afterwards.
func (l *life) dissent(args []string) {
	word := args[0]
	l.app.leave(nameOf(word))
	members := l.keysets[word].members
	cancelling := members[len(members)-map[string]int{"one": 1, "two": 2, "three": 3}[args[1]]:]
	waiting := without(members, cancelling...)
	l.require(commandsWork, l.erase(word, cancelling, "--after 30d --unused-for 0"))
	l.require(commandsWork, l.erase(word, cancelling, "--cancel"))
	wait, outlasted := "2s", int64(4)
	if l.longWaits {
		wait, outlasted = "30d", 0
	}
	l.require(commandsWork, l.erase(word, waiting, "--after "+wait+" --unused-for 0"))
	l.ordered[word] = time.Now()
	l.await(cancellationKeeps, func() error {
		return l.everyEpoch(waiting, func(_ string, k admin.KeysetInfo) error {
			switch d := k.Deletion; {
			case k.Name != nameOf(word):
			case k.Deleted:
				return errors.New("it is deleted")
			case d != nil && (d.OrderedSeconds < outlasted || len(d.CancelledBy) != len(cancelling)):
				return errors.New("the cancellations have not outlasted its wait")
			}
			return nil
		})
	})
	l.followDoctors()
}

// eraseByTooFew has one operator fewer than it takes order a deletion. They cancel it after their wait has passed.
func (l *life) eraseByTooFew(args []string) {
	word := args[0]
	l.app.leave(nameOf(word))
	members := l.keysets[word].members
	ordering := members[:len(members)-l.threshold]
	l.require(commandsWork, l.erase(word, ordering, "--after 2s --now --unused-for 0"))
	l.await(fewOrdersKeep, func() error {
		return l.everyEpoch(ordering, func(node string, k admin.KeysetInfo) error {
			switch d := k.Deletion; {
			case k.Name != nameOf(word):
			case k.Deleted:
				l.require(fewOrdersKeep, fmt.Errorf("%s has deleted %s on the orders of %q", node, word, ordering))
			case d != nil && d.State != admin.DestructionOverdue:
				return errors.New("its wait has not passed")
			}
			return nil
		})
	})
	l.require(commandsWork, l.erase(word, ordering, "--cancel"))
	l.followDoctors()
}

// createBySome leaves out the operator of the first member. terms has the threshold, and any suite.
func (l *life) createBySome(name, terms string) {
	const page, heading = "operations.md", "## Orders by some operators"
	l.run(l.nodes[1], l.page(page, heading, "keyset create", "invoices", name, "--threshold 2", terms))
	for _, node := range l.nodes[2 : 1+l.threshold] {
		l.insist(commandsWork, node, l.page(page, heading, "keyset accept", "invoices", name, "--threshold 2", l.thresholdFlag(), "n1,n2,n3,n4", strings.Join(l.nodes, ",")))
	}
}

// follower returns the node whose operator leaves the erasure of some keysets, or of their epochs, to order_approvals
// if the waits are short. It is "" if all must act, since a node follows nothing against its own holds and cancellations.
func (l *life) follower(words ...string) string {
	if !l.following || !l.complete() {
		return ""
	}
	if slices.ContainsFunc(words, func(word string) bool { return l.keysets[word].cancelled }) {
		return ""
	}
	node := l.founders()[2]
	status, err := l.status(node)
	l.require(commandsWork, err)
	if slices.ContainsFunc(status.Keysets, func(k admin.KeysetInfo) bool { return k.Destruction != nil }) {
		return ""
	}
	return node
}

// awaitFollower waits until a node has destroyed the epochs that the first has.
func (l *life) awaitFollower(node string) {
	l.await(ordersAreFollowed, func() error {
		return l.everyEpoch(l.founders()[:1], func(_ string, k admin.KeysetInfo) error {
			if k.Kind == keystate.DestroyedHere && !k.Deleted && slices.Contains(k.Missing, node) {
				return errors.New(node + " has not followed")
			}
			return nil
		})
	})
}
