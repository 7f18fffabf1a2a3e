//go:build system

package life

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
)

// An invariant is what must hold after each step.
type invariant string

const (
	commandsWork   invariant = "the manual's commands succeed"
	dataIsReadable invariant = "every object of an active keyset decrypts"
	deniedIsDenied invariant = "no key reads what the model denies it"
	deletionsHold  invariant = "every member has each deletion, and completes it"
	erasedIsGone   invariant = "if a keyset counts as erased, no member has its keys"
	adviceHeals    invariant = "once all advice was followed, the cluster is healthy"

	// These hold at all times, except in the windows.
	requestsSucceed invariant = "no read or write of the application fails"
	signUpsSucceed  invariant = "no sign-up fails"
	nodesStayReady  invariant = "a node that has become ready stays so"

	cancellationKeeps invariant = "one cancellation keeps every member's keys"
	ordersAreFollowed invariant = "with order_approvals, the last member follows a destruction"
	fewOrdersKeep     invariant = "with order_approvals, too few orders delete nothing"
	keptEpochsStay    invariant = "an epoch that the operators keep, or that has objects, stays open"

	waitsProceed  invariant = "no restart, outage or pass holds or postpones an order"
	usesHold      invariant = "a use holds a deletion"
	followersWait invariant = "a follower keeps its keys until its wait ends"
	waitsAreQuiet invariant = "no alert fires during a wait"

	scheduleProceeds invariant = "unattended rotation creates and destroys epochs without an operator"
)

// A violation ends a life. It is thrown by require, and caught by live.
type violation struct {
	invariant invariant
	err       error
}

func (l *life) require(i invariant, err error) {
	if err != nil {
		panic(&violation{i, err})
	}
}

// checkMonitor ends the life if a call has failed beside the steps.
func (l *life) checkMonitor() {
	if v := l.monitor.violation(); v != nil {
		panic(v)
	}
}

// catchUpTime is how long the nodes of an idle machine take to learn of each other's changes.
const catchUpTime = 11 * time.Second

// await polls until a check passes. Each remedy renews its patience, and maxRounds bounds those.
func (l *life) await(i invariant, check func() error) {
	deadline := time.Now().Add(*patience)
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) && time.Since(l.advised) > *patience {
			l.require(i, fmt.Errorf("after %v: %w", *patience, err))
		}
		time.Sleep(pause)
	}
}

// check tests the invariants that apply.
func (l *life) check() {
	l.checkKeysets()
	if l.late != "" && len(l.owed[l.late]) > 0 {
		time.Sleep(catchUpTime) // the probes must pass when the nodes hear of the order, and no event shows that
	}
	if l.complete() {
		if advised := l.followDoctors(); advised {
			l.checkKeysets() // the advice may have done harm
		}
		l.await(deletionsHold, l.heldDeletions)
		l.checkDisks(l.in(erased))
		l.upset = false
		l.monitor.close(nodeIsDown, signUpClient)
		for _, node := range l.holders() {
			l.monitor.close(firstKeyset, node)
			l.monitor.close(orderIsLost, node)
		}
	}
}

func (l *life) checkKeysets() {
	l.checkKept()
	l.checkData()
	l.checkDenials()
	l.checkUnused()
	l.checkLagging()
	l.await(deletionsHold, l.lackingDeletions)
	l.await(deletionsHold, l.unfinishedDeletions)
	l.checkUnerased()
	l.await(deniedIsDenied, l.suspensions)
}

// checkData reads the stored objects with a client that has just started.
func (l *life) checkData() {
	c, err := client.Open(l.Ctx, l.clientOptions("shop")...)
	l.require(dataIsReadable, err)
	defer c.Close()
	for _, word := range l.in(active) {
		for i := range l.keysets[word].objects {
			stored, err := os.ReadFile(filepath.Join(l.Home("shop"), objectFile(word, i)))
			l.require(dataIsReadable, err)
			o := object{plaintext: []byte(plaintext(word, i) + "\n"), ciphertext: stored, isFile: true}
			if err := o.verify(l.Ctx, c.Keyset(nameOf(word))); err != nil {
				l.require(dataIsReadable, fmt.Errorf("%s: %w", plaintext(word, i), err))
			}
		}
	}
}

// checkDenials spares the suspended keysets, since a read could hold a destruction there.
func (l *life) checkDenials() {
	for _, word := range l.in(active) {
		var machines []string
		for _, k := range l.keys {
			if !l.mayRead(k, word) {
				machines = append(machines, k.machine)
			}
		}
		l.awaitRefusal(word, machines...)
	}
}

// awaitRefusal relies on the client, which asks further nodes until it finds a quorum.
func (l *life) awaitRefusal(word string, machines ...string) {
	l.await(deniedIsDenied, func() error {
		for i, j := range l.together(machines, readCommand(word, 0)) {
			if j.err == nil {
				return fmt.Errorf("%s reads the first object of %s", machines[i], word)
			}
			if !isRefusal(j.exitCode, j.err.Error()) {
				return fmt.Errorf("a read has failed, but the nodes have not refused it: %w", j.err)
			}
		}
		return nil
	})
}

// isRefusal reports whether the nodes have refused a client's command. They take no connection from a
// revoked key, which therefore gets the exit code of an outage.
func isRefusal(exitCode int, output string) bool {
	shutOut := exitCode == exit.Quorum && strings.Contains(output, "no reachable node admits this client")
	return shutOut || exitCode == exit.Denied
}

// everyMember returns what a check finds wrong with the entries that the present members have for some keysets.
func (l *life) everyMember(words []string, check func(word string, epochs []admin.KeysetInfo) error) error {
	for _, word := range words {
		for _, node := range l.present(word) {
			status, err := l.status(node)
			if err != nil {
				return err
			}
			epochs := slices.DeleteFunc(status.Keysets, func(k admin.KeysetInfo) bool { return k.Name != nameOf(word) })
			if err := check(word, epochs); err != nil {
				var states []string
				for _, k := range epochs {
					states = append(states, k.State)
				}
				return fmt.Errorf("%s %w; its epochs of %s are %q", node, err, nameOf(word), states)
			}
		}
	}
	return nil
}

func statesOf(epochs []admin.KeysetInfo) (states []keystate.State) {
	for _, k := range epochs {
		states = append(states, k.Kind)
	}
	return states
}

// suspensions stands for the reads that checkDenials spares.
func (l *life) suspensions() error {
	evident := slices.DeleteFunc(l.suspended(), l.lacksQuorum)
	var unseen error
	if len(evident) > 0 {
		l.list("shop", evident...)
		unseen = l.try("shop", "tae-client keyset state --names week-12.txt --expect disabled").err
	}
	return errors.Join(unseen, l.everyMember(l.suspended(), func(_ string, epochs []admin.KeysetInfo) error {
		if !slices.ContainsFunc(epochs, func(k admin.KeysetInfo) bool { return k.Disabled }) {
			return errors.New("has not disabled a keyset")
		}
		return nil
	}))
}

// lackingDeletions finds the members that have neither scheduled nor completed one. While a follower waits,
// too few members may show a keyset as deleted for a new or restored node to follow, so that is left to the doctors.
func (l *life) lackingDeletions() error {
	return l.everyMember(append(l.in(awaitsDeletion), l.gone()...), func(word string, epochs []admin.KeysetInfo) error {
		scheduled := slices.ContainsFunc(epochs, func(k admin.KeysetInfo) bool { return k.Deletion != nil })
		completed := l.keysets[word].state == erased && l.keysets[word].isDeleted(epochs)
		if !scheduled && !completed {
			return errors.New("lacks a deletion")
		}
		return nil
	})
}

// unfinishedDeletions finds those whose wait is over. None ends while a node is down.
func (l *life) unfinishedDeletions() error {
	words := l.gone()
	if len(words) == 0 || !l.complete() {
		return nil
	}
	err := l.everyMember(words, func(word string, epochs []admin.KeysetInfo) error {
		if !l.keysets[word].isDeleted(epochs) {
			return errors.New("has not completed a deletion")
		}
		return nil
	})
	words = slices.DeleteFunc(words, func(word string) bool { return l.keysets[word].nameless() })
	if err != nil || len(words) == 0 {
		return err
	}
	return l.confirmErasure(words...).err
}

// isDeleted judges a member's entries for the keyset.
func (k *keyset) isDeleted(epochs []admin.KeysetInfo) bool {
	return serving.IsDeleted(statesOf(epochs)) || k.nameless() && len(epochs) == 0
}

// heldDeletions finds those that would not end after their wait, which no life outlasts.
func (l *life) heldDeletions() error {
	return l.everyMember(l.in(awaitsDeletion), func(_ string, epochs []admin.KeysetInfo) error {
		for _, k := range epochs {
			if k.Deletion != nil && k.Deletion.State.NeedsOperator() {
				return fmt.Errorf("has a deletion that is %v", k.Deletion)
			}
		}
		return nil
	})
}

// checkUnerased fails at once if the application can confirm an erasure too early.
func (l *life) checkUnerased() {
	for _, word := range l.in(awaitsDeletion, erased) {
		follows := l.following && l.down == "" // a late operator is not needed
		k := l.keysets[word]
		lags := len(k.lagging) > 0 && !k.restored
		if k.state == erased && !lags && (follows || !l.isOwed(word)) {
			continue
		}
		l.await(commandsWork, func() error {
			j := l.confirmErasure(word)
			if j.err == nil {
				l.require(erasedIsGone, fmt.Errorf("%s counts as erased before every member has deleted it", word))
			}
			if j.exitCode != exit.Partial {
				return j.err
			}
			return nil
		})
	}
}

func (l *life) confirmErasure(words ...string) *job {
	l.list("shop", words...)
	return l.try("shop", l.page("tenants.md", "## Erase tenants", "--expect erased"))
}

// unready returns why running nodes fail their probe.
func (l *life) unready() error {
	var reasons []error
	for _, node := range l.running() {
		if err := probe(l.ops[node]); err != nil {
			reasons = append(reasons, fmt.Errorf("%s is unready: %w", node, err))
		}
	}
	return errors.Join(reasons...)
}

func probe(address string) error {
	client := http.Client{Timeout: *patience}
	response, err := client.Get("http://" + address + "/readyz")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}
