//go:build system

package life

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/node/admin"
)

const restoredStoreHeals invariant = "a refused read of a restored store starts a pass, which restarts the wait"

// mayRestoreDump requires waits that outlast the step, nodes that have every keyset, and nothing else
// that keeps an epoch open or held.
func (m *model) mayRestoreDump() bool {
	cancelled := slices.ContainsFunc(m.in(active), func(word string) bool { return m.keysets[word].cancelled })
	return m.longWaits && m.complete() && m.added == "" && len(m.suspended()) == 0 && !cancelled
}

// restoreDump rotates all keysets, and then puts back the tenants' store from before. The rotator's
// service must end the failing reads and their holds without an operator.
func (l *life) restoreDump([]string) {
	l.run("shop", "rm -rf dump; cp -a tenant dump")
	l.rotateAll(nil)

	service := l.begin("rotator", "echo $$ >watch.pid; exec tae-client --config client.yaml rotate --stores tenant.yaml --watch 2>watch.log")
	l.insist(commandsWork, "rotator", "grep -q 'pass finished' watch.log")
	l.run("shop", "cp dump/* tenant/")
	tenants := slices.DeleteFunc(l.in(active), func(word string) bool { return !isTenant(word) })
	if l.read("shop", tenants[0], 0).err == nil {
		l.require(restoredStoreHeals, errors.New("an object of a closed epoch decrypts"))
	}
	for _, word := range tenants {
		l.await(restoredStoreHeals, func() error { return l.read("shop", word, 0).err })
	}
	l.await(restoredStoreHeals, func() error { return l.lacksRestart(without(l.holders(), l.retired.follower), tenants[0]) })
	l.run("rotator", "kill $(cat watch.pid); rm watch.log")
	l.await(commandsWork, func() error {
		if !service.finished() {
			return errors.New("the rotator's service does not stop")
		}
		return nil
	})
}

// lacksRestart names the nodes at which no pass has restarted a wait in a keyset, or at which a read holds any.
func (l *life) lacksRestart(nodes []string, word string) error {
	lacking := nodes
	err := l.everyEpoch(nodes, func(node string, k admin.KeysetInfo) error {
		if k.HeldByRead() {
			return fmt.Errorf("its destruction is %v", k.Destruction)
		}
		if k.Name == nameOf(word) && k.Destruction != nil && strings.Contains(k.Destruction.Reason, "a pass has rotated what was read") {
			lacking = without(lacking, node)
		}
		return nil
	})
	if err == nil && len(lacking) > 0 {
		err = fmt.Errorf("no pass has restarted a wait of %s on %s", nameOf(word), strings.Join(lacking, ", "))
	}
	return err
}
