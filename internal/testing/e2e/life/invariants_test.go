package life

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
)

// An invariant is what must hold after each step.
type invariant string

const (
	commandsWork   invariant = "the manual's commands succeed"
	dataIsReadable invariant = "every object of an active keyset decrypts"
	deniedIsDenied invariant = "no key reads what the model denies it"
	deletionsHold  invariant = "every member has each deletion, and completes it"
	lateIsHarmless invariant = "a late operator makes no node unready"
	adviceHeals    invariant = "once all advice was followed, the cluster is healthy"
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

const (
	// patience bounds every wait. It is long, so that a slow machine breaks no invariant.
	patience = 3 * time.Minute
	// catchUpTime is how long the nodes of an idle machine take to learn of each other's changes.
	catchUpTime = 11 * time.Second
)

// await polls until a check passes.
func (l *life) await(i invariant, check func() error) {
	deadline := time.Now().Add(patience)
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			l.require(i, err)
		}
		time.Sleep(pause)
	}
}

// watch reports whether something is seen that need not happen.
func watch(seen func() bool) bool {
	for deadline := time.Now().Add(catchUpTime); time.Now().Before(deadline); time.Sleep(500 * time.Millisecond) {
		if seen() {
			return true
		}
	}
	return false
}

// check tests the invariants that apply.
func (l *life) check() {
	l.checkData()
	l.checkDenials()
	l.await(deletionsHold, l.deletions)
	if l.late != "" && len(l.owed[l.late]) > 0 {
		l.watchReadiness()
	}
	if l.complete() {
		l.followDoctors()
	}
}

func (l *life) checkData() {
	for _, word := range l.in(active) {
		for object := range l.keysets[word].objects {
			l.await(dataIsReadable, func() error {
				j := l.read("shop", word, object)
				if want := plaintext(word, object) + "\n"; j.err == nil && string(j.stdout) != want {
					l.require(dataIsReadable, fmt.Errorf("got the plaintext %q, want %q", j.stdout, want))
				}
				return j.err
			})
		}
	}
}

// checkDenials spares the suspended keysets, since a read could hold a destruction there.
func (l *life) checkDenials() {
	for _, k := range l.keys {
		for _, word := range l.in(active) {
			if !l.mayRead(k, word) {
				l.awaitRefusal(k.machine, word)
			}
		}
	}
}

// awaitRefusal relies on the client, which asks further nodes until it finds a quorum.
func (l *life) awaitRefusal(machine, word string) {
	l.await(deniedIsDenied, func() error {
		if l.read(machine, word, 0).err == nil {
			return fmt.Errorf("%s reads the first object of %s", machine, word)
		}
		return nil
	})
}

// deletions returns what is wrong with them. None is completed while a node is down.
func (l *life) deletions() error {
	for _, word := range l.in(awaitsDeletion, erased) {
		for _, node := range l.present(word) {
			status, err := l.status(node)
			if err != nil {
				return err
			}
			var states []keystate.State
			scheduled := false
			for _, k := range status.Keysets {
				if k.Name == nameOf(word) {
					states = append(states, k.Kind)
					scheduled = scheduled || k.Deletion != nil
				}
			}
			over := l.keysets[word].state == erased
			switch deleted := serving.IsDeleted(states); {
			case over && deleted:
			case !scheduled:
				return fmt.Errorf("%s has no deletion of %s, whose epochs are %v", node, word, states)
			case over && l.complete():
				return fmt.Errorf("%s has not completed the deletion of %s, whose epochs are %v", node, word, states)
			}
		}
	}
	if gone := l.in(erased); len(gone) > 0 && l.complete() {
		l.list("shop", gone...)
		return l.try("shop", l.page("tenants.md", "## Erase tenants", "--expect erased")).err
	}
	return nil
}

// watchReadiness fails if a node stays unready. One probe may fail on a slow machine.
func (l *life) watchReadiness() {
	watch(func() bool {
		l.await(lateIsHarmless, l.unready)
		return false
	})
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
	client := http.Client{Timeout: patience}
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
