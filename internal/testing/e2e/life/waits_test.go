//go:build system

package life

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/usage"
)

// This file has the procedures and checks for the weeks of an erasure.

// minWait is the destroy.min_wait that the nodes are installed with.
const minWait = 7 * 24 * time.Hour

// These flags end a long wait.
const (
	atOnce  = " --now --yes"      // skips the last poll
	shortly = " --after 2s --now" // begins a short wait in its place
)

// An epoch names what a wait erases. The number 0 stands for the whole keyset.
type epoch struct {
	keyset string
	number uint16
}

// command returns the order to erase it, without a wait.
func (e epoch) command() string {
	if e.number == 0 {
		return "tae-node keyset delete " + e.keyset + " --dir node"
	}
	return fmt.Sprintf("tae-node keyset destroy %s --epoch %d --dir node", e.keyset, e.number)
}

// An erasure says how far the nodes are with an epoch or a keyset.
type erasure struct {
	holders []string                      // have its keys
	waits   map[string]*admin.Destruction // by holder, if it has a wait or a hold
	erasers []string                      // show an epoch as erased
	begun   bool                          // some node has erased it
}

func (e *erasure) waiting() []string { return slices.Sorted(maps.Keys(e.waits)) }

// vouching counts the running waits that have passed the rule of `keyset destroy`.
func (e *erasure) vouching() (count int) {
	running := []admin.DestructionState{admin.DestructionScheduled, admin.DestructionPostponed, admin.DestructionOverdue}
	for _, wait := range e.waits {
		if slices.Contains(running, wait.State) && !wait.IgnoreStores {
			count++
		}
	}
	return count
}

// erasures asks some nodes about every keyset and retired epoch.
func (l *life) erasures(nodes []string) map[epoch]*erasure {
	all := map[epoch]*erasure{}
	of := func(e epoch) *erasure {
		if all[e] == nil {
			all[e] = &erasure{waits: map[string]*admin.Destruction{}}
		}
		return all[e]
	}
	hold := func(e *erasure, node string, wait *admin.Destruction) {
		e.holders = append(without(e.holders, node), node)
		if wait != nil {
			e.waits[node] = wait
		}
	}
	l.require(commandsWork, l.everyEpoch(nodes, func(node string, k admin.KeysetInfo) error {
		whole, single := of(epoch{k.Name, 0}), of(epoch{k.Name, k.Epoch})
		whole.begun = whole.begun || k.Deleted || k.Deletion != nil && k.Deletion.Following // the deleters may be replaced or restored
		single.begun = single.begun || k.Erased()
		if k.Erased() {
			single.erasers = append(without(single.erasers, node), node)
		}
		if admin.Held(k) || k.Kind == keystate.Superseded {
			hold(whole, node, k.Deletion)
			hold(single, node, k.Destruction)
		}
		return nil
	}))
	return all
}

// elapse ends the long waits for a keyset or for the retired epochs: those of the operators' nodes, or
// those of the nodes that follow them.
func (l *life) elapse(args []string) {
	word, ofFollower := args[0], args[1] == "follower"
	for { // a restored node may follow the follower
		var due []epoch
		for e, state := range l.erasures(l.nodes) {
			if l.standsFor(word, e) && state.begun == ofFollower && len(state.waits) > 0 {
				due = append(due, e)
			}
		}
		if len(due) == 0 {
			return
		}
		if word != allEpochs && l.keysets[word].forgotten {
			l.outlastPostponed(due)
			continue
		}
		l.await(waitsProceed, func() error { return l.stalled(due) })
		if args[1] == "rotating" {
			l.rotateDuringDeletion(word)
		}
		l.endWaits(due, []string{atOnce, shortly}[l.random.IntN(2)])
	}
}

// endWaits returns once the nodes that had a wait have erased the keys, and the other holders follow them.
func (l *life) endWaits(due []epoch, flags string) {
	before := l.shortenWaits(due, flags)
	l.await(ordersAreFollowed, func() error { return l.unfollowed(due, before) })
}

// shortenWaits repeats each waiting node's order with flags, and returns the state from before that.
func (l *life) shortenWaits(due []epoch, flags string) map[epoch]*erasure {
	before := l.erasures(l.nodes)
	for _, e := range due {
		l.runAll(before[e].waiting(), e.command()+flags)
	}
	return before
}

// outlastPostponed shortens postponed waits until they are overdue. The doctors must then offer the command that ends them.
func (l *life) outlastPostponed(due []epoch) {
	before := l.shortenWaits(due, shortly)
	l.upset = true
	o := newOperators(l)
	l.await(adviceHeals, func() error { return errors.Join(o.consult(l.nodes, true), l.unfollowed(due, before)) })
}

// standsFor reports whether the word of a step covers an epoch. The epochs of an erased or suspended keyset
// are left to its deletion, or to the pass that comes once it is enabled.
func (m *model) standsFor(word string, e epoch) bool {
	if word != allEpochs {
		return e == epoch{nameOf(word), 0}
	}
	has := func(word string) bool { return nameOf(word) == e.keyset }
	return e.number > 0 && !slices.ContainsFunc(m.in(disabled, awaitsDeletion, erased), has)
}

// stalled finds the waits that would not end by themselves, which --now would hide.
func (l *life) stalled(epochs []epoch) (err error) {
	all := l.erasures(l.nodes)
	for _, e := range epochs {
		for node, wait := range all[e].waits {
			if wait.State != admin.DestructionScheduled {
				err = errors.Join(err, fmt.Errorf("the wait of %s for %v is %v", node, e, wait))
			}
		}
	}
	return err
}

// unfollowed finds the nodes that still have keys after their wait, and the others that have begun no wait of their own.
func (l *life) unfollowed(epochs []epoch, before map[epoch]*erasure) (err error) {
	all := l.erasures(l.nodes)
	for _, e := range epochs {
		for _, node := range before[e].holders {
			holds, wait := slices.Contains(all[e].holders, node), all[e].waits[node]
			switch ordered := before[e].waits[node] != nil; {
			case ordered && holds:
				err = errors.Join(err, fmt.Errorf("%s has not erased %v; its wait is %v", node, e, wait))
			case ordered:
			case !holds:
				l.require(followersWait, fmt.Errorf("%s has erased %v without a wait", node, e))
			case !wait.Proceeds() || wait.WaitSeconds != minWait.Seconds():
				err = errors.Join(err, fmt.Errorf("%s does not follow the erasure of %v; its wait is %v", node, e, wait))
			}
		}
	}
	return err
}

// rotateDuringDeletion ends one operator's wait first. The follower then proposes an epoch, as it would
// when a rotation is due, and the other operators approve it, although it can never be completed.
func (l *life) rotateDuringDeletion(word string) {
	whole, follower := epoch{nameOf(word), 0}, l.keysets[word].lagging[0]
	waiting := l.erasures(l.nodes)[whole].waiting()
	l.run(waiting[0], whole.command()+atOnce)
	l.run(follower, "tae-node keyset rotate "+whole.keyset+" --no-wait --dir node")
	l.insist(commandsWork, waiting[1], "tae-node keyset accept "+whole.keyset+" --yes --dir node")
}

// useDuringWait has a client read from a keyset that awaits deletion. The doctors' advice then orders it again.
func (l *life) useDuringWait(args []string) {
	word := args[0]
	l.awaitRefusal(word, "shop")
	l.await(usesHold, func() error {
		return l.everyMember(args, func(_ string, epochs []admin.KeysetInfo) error {
			held := func(k admin.KeysetInfo) bool { return k.Deletion != nil && k.Deletion.State == admin.DestructionHeld }
			if !slices.ContainsFunc(epochs, held) {
				return errors.New("has not held a deletion")
			}
			return nil
		})
	})
	l.ordered[word] = time.Now()
}

// repeatDestructions gives a restored node the orders for retired epochs that the other operators' nodes show.
// In a suspended keyset, the command may leave an epoch to the deletion, or to a pass once the keyset is enabled.
// Unless t members' waits vouch for an order, it may need an acknowledgement or a pass.
func (l *life) repeatDestructions(node string) {
	if !l.longWaits || node == l.retired.follower {
		return
	}
	for e, state := range l.erasures(l.nodes) {
		missed := slices.Contains(state.holders, node) && state.waits[node] == nil
		if e.number > 0 && missed && !state.begun && slices.ContainsFunc(slices.Collect(maps.Values(state.waits)), (*admin.Destruction).Proceeds) {
			l.await(commandsWork, func() error {
				j := l.try(node, e.command()+" --after 30d")
				if state.vouching() < l.threshold && l.heedLostRecords(j) {
					return j.err
				}
				if l.standsFor(allEpochs, e) || !j.failedOnly("the keyset is disabled", "to the keyset's deletion") {
					l.require(commandsWork, j.err)
				}
				return nil
			})
		}
	}
}

type epochs []epoch

// keptEpochs returns the retired epochs that are open on all of some nodes that have them.
func (l *life) keptEpochs(nodes []string) (kept epochs) {
	var ending epochs
	l.require(commandsWork, l.everyEpoch(nodes, func(_ string, k admin.KeysetInfo) error {
		if e := (epoch{k.Name, k.Epoch}); k.Kind == keystate.Retired && k.Destruction == nil {
			kept = append(kept, e)
		} else {
			ending = append(ending, e)
		}
		return nil
	}))
	return slices.DeleteFunc(kept, func(e epoch) bool { return slices.Contains(ending, e) })
}

func (before epochs) stillKept(now epochs) error {
	for _, e := range before {
		if !slices.Contains(now, e) {
			return fmt.Errorf("the advice has begun the destruction of %v, which nobody had ordered", e)
		}
	}
	return nil
}

// checkUnused fails if anything has used a keyset since its deletion was ordered. The hold itself would
// show only after the nodes' next poll, and its remedy would hide it.
func (l *life) checkUnused() {
	for _, word := range l.in(awaitsDeletion) {
		u, err := admin.AskUsage(l.Ctx, l.directory(l.present(word)[0]), nameOf(word))
		l.require(commandsWork, err)
		for _, m := range u.Members {
			record := usage.Record{Entries: m.Entries}
			if use := record.Activity(usage.AllEpochs); use.Holding.Last.After(l.ordered[word]) {
				l.require(waitsProceed, fmt.Errorf("%s has used %s at %s, as %s reports", use.Client, word, use.Holding.Last.Format(clock), m.Name))
			}
		}
	}
}

// checkLagging fails if a step or its advice has cut a follower's wait short.
func (l *life) checkLagging() {
	for _, word := range l.leftover() {
		k := l.keysets[word]
		for _, node := range without(k.lagging, l.down) {
			if !k.restored && len(l.storedKeys(node, word)) == 0 {
				l.require(followersWait, fmt.Errorf("%s has erased %s", node, word))
			}
		}
	}
}

// seesFollowerWait reports whether a running node waits to erase keys that another has erased.
func (l *life) seesFollowerWait() bool {
	if !l.longWaits {
		return false
	}
	for _, state := range l.erasures(slices.Collect(maps.Keys(l.processes))) {
		if state.begun && len(state.waits) > 0 {
			return true
		}
	}
	return false
}
