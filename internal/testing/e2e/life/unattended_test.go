//go:build system

package life

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/retire"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/protocol/keygen"
)

// This file has the procedures and checks for rotation that runs unattended.

const (
	// month is the guide's period, and also its wait for a destruction.
	month = 30 * 24 * time.Hour
	// someWeeks is less than the guide's min_epoch_age, and twice that is more than its period.
	someWeeks = 20 * 24 * time.Hour
	// overtakenTenant is the keyset whose wait ends during a change of members.
	overtakenTenant = "t1"
)

// unattendedSettings returns the script that gives a node the guide's settings, for all keysets. An epoch closes at
// once, since the nodes' records of reads do not age.
func (l *life) unattendedSettings() string {
	settings := l.page(rotationPage, "## Unattended rotation", "rotation: {", "keysets: [orders]", "close_after: 0s")
	return edit("node.yaml", "/^auto_accept:/d") + "cat >> node/node.yaml <<'END'\n" + settings + "\nEND\n"
}

// earlyEpoch has the operators approve a new epoch of every keyset. The nodes see to the old ones.
func (l *life) earlyEpoch([]string) {
	l.newEpochs("'*'")
	l.keepSchedule()
}

// passWeeks makes every epoch and every wait older. No operator does anything for the epochs that fall due.
func (l *life) passWeeks([]string) {
	l.restartEach(func(s *store.Sealer) {
		l.ageEpochs(s, someWeeks)
		l.ageWaits(s, "", someWeeks)
	})
	l.await(scheduleProceeds, func() error {
		return l.everyEpoch(l.nodes, func(_ string, k admin.KeysetInfo) error {
			overdue := k.Kind == keystate.Active && time.Duration(k.AgeSeconds)*time.Second >= month
			if overdue || k.Kind == keystate.Starting || admin.Pending(k) {
				return fmt.Errorf("no next epoch has come; %s", k.NotAutomatic)
			}
			return nil
		})
	})
	l.keepSchedule()
}

// keepSchedule stands for the rotator's service. It makes passes until each old epoch is destroyed, or within its wait.
func (l *life) keepSchedule() {
	if !l.unattended {
		return
	}
	l.passUntil(func() error {
		return l.everyEpoch(l.nodes, func(_ string, k admin.KeysetInfo) error {
			d := k.Destruction
			waits := d != nil && d.State == admin.DestructionScheduled && time.Until(d.Due) > time.Hour
			if admin.Held(k) && k.Kind != keystate.Active && !waits {
				return fmt.Errorf("its destruction is %v", d)
			}
			return nil
		})
	})
}

// passUntil repeats the pass, since a wait ends only with one that began after the node saw it pass.
func (l *life) passUntil(check func() error) {
	l.await(scheduleProceeds, func() error {
		l.routinePass(nil)
		err := check()
		if err != nil && l.mayLackWitnesses() {
			l.acknowledgeIfAdvised()
		}
		return err
	})
}

// acknowledgeIfAdvised follows only this advice of the doctors, since any other would hide that the schedule has stopped.
func (l *life) acknowledgeIfAdvised() {
	acknowledges := func(c admin.Command) bool { return strings.HasPrefix(c.Line, "tae-node keyset acknowledge ") }
	for _, j := range l.together(l.running(), "tae-node doctor --json --dir node") {
		for _, f := range l.allFindings(j) { // a postponed wait is a warning only once it is overdue
			if f.Check != "backup" && slices.ContainsFunc(f.Remedies, func(r admin.Remedy) bool { return slices.ContainsFunc(r.Commands, acknowledges) }) {
				l.Logf("following the advice: acknowledge; %s", f.Text)
				l.acknowledge(slices.DeleteFunc(l.running(), l.lacksKeys)...) // a newcomer has nothing to acknowledge yet
				return
			}
		}
	}
}

// overtake lets a wait end after the proposal of a change, and before the other operators approve it. Every
// member must then finish the destruction without an operator.
func (l *life) overtake(propose func()) {
	name, members := nameOf(overtakenTenant), slices.Sorted(maps.Keys(l.processes))
	l.restartEach(func(s *store.Sealer) { l.ageWaits(s, l.ids[overtakenTenant], month) })

	propose()
	l.await(commandsWork, func() error {
		if len(l.asked()) == 0 {
			return errors.New("the proposal has not arrived")
		}
		return nil
	})

	l.passUntil(func() error {
		return l.everyEpoch(members, func(_ string, k admin.KeysetInfo) error {
			if k.Name == name && admin.Held(k) && k.Kind != keystate.Active {
				return fmt.Errorf("its destruction is %v", k.Destruction)
			}
			return nil
		})
	})
}

// restartEach changes the sealed files of one stopped node after another.
func (l *life) restartEach(change func(*store.Sealer)) {
	for _, node := range slices.Sorted(maps.Keys(l.processes)) {
		l.stopNode(node)
		sealer, closeDirectory := l.openSealer(node)
		change(sealer)
		closeDirectory()
		l.startNodes(node)
		l.await(commandsWork, func() error { return probe(l.ops[node]) })
	}
	l.monitor.close(nodeIsDown, signUpClient)
}

func (l *life) ageEpochs(s *store.Sealer, by time.Duration) {
	index, err := store.LoadIndex(s)
	e2e.OrFatal(l.T, err)
	for id, entry := range index {
		entry.Since -= int64(by.Seconds())
		index[id] = entry
	}
	e2e.OrFatal(l.T, index.Save(s))
}

// agedEpochs returns the entries of a stopped node's index that passWeeks has made older.
func (l *life) agedEpochs(node string) store.Index {
	if !l.unattended {
		return nil
	}
	sealer, closeDirectory := l.openSealer(node)
	defer closeDirectory()

	index, err := store.LoadIndex(sealer)
	e2e.OrFatal(l.T, err)
	maps.DeleteFunc(index, func(_ keygen.ID, entry store.IndexEntry) bool {
		return time.Since(time.Unix(entry.Since, 0)) < someWeeks
	})
	return index
}

// ageAgain gives those dates back to a restored node. Its backup has the true ones, since passWeeks cannot change it.
func (l *life) ageAgain(node string, aged store.Index) {
	if len(aged) == 0 {
		return
	}
	sealer, closeDirectory := l.openSealer(node)
	defer closeDirectory()

	index, err := store.LoadIndex(sealer)
	e2e.OrFatal(l.T, err)
	for id, entry := range index {
		if before, found := aged[id]; found {
			entry.Since = before.Since
			index[id] = entry
		}
	}
	e2e.OrFatal(l.T, index.Save(sealer))
}

// ageWaits advances both clocks of the waits of the keyset with an ID, or of all. It notes the epochs whose wait has then passed.
func (l *life) ageWaits(s *store.Sealer, id string, by time.Duration) {
	content, err := s.Records().Read(retire.ScheduleFile)
	e2e.OrFatal(l.T, err)
	var file struct {
		Version   int              `json:"version"`
		Schedules []map[string]any `json:"schedules"`
	}
	decoder := json.NewDecoder(bytes.NewReader(content.Expose()))
	decoder.UseNumber()
	decoder.DisallowUnknownFields()
	e2e.OrFatal(l.T, decoder.Decode(&file))

	number := func(value any) int64 {
		n, err := value.(json.Number).Int64()
		e2e.OrFatal(l.T, err)
		return n
	}
	for _, wait := range file.Schedules {
		started, begun := wait["started"].(string)
		if !begun || id != "" && wait["keyset"] != id {
			continue
		}
		date, err := time.Parse(time.RFC3339Nano, started)
		e2e.OrFatal(l.T, err)
		running := number(wait["running_ns"]) + int64(by)
		wait["started"], wait["running_ns"] = date.Add(-by), running
		if running >= number(wait["after_ns"]) {
			l.ending[epochByID{wait["keyset"].(string), uint16(number(wait["epoch"]))}] = true
		}
	}

	changed, err := json.Marshal(file)
	e2e.OrFatal(l.T, err)
	e2e.OrFatal(l.T, s.Records().Write(retire.ScheduleFile, secret.New(changed)))
}

// An epochByID names an epoch by the ID of its keyset.
type epochByID struct {
	keyset string
	number uint16
}

// checkKept fails if a node has destroyed an epoch that the nodes were keeping, or has an order to. An order would
// need no report, and no operator has meant to give one.
func (l *life) checkKept() {
	if !l.unattended {
		return
	}
	l.require(keptEpochsStay, l.everyEpoch(l.running(), func(_ string, k admin.KeysetInfo) error {
		switch d := k.Destruction; {
		case l.ending[epochByID{k.ID, k.Epoch}]:
		case k.Erased():
			return errors.New("it is destroyed before its wait has passed")
		case d != nil && d.WaitSeconds > 0 && !d.Unattended:
			return errors.New("its unattended wait has become an order")
		}
		return nil
	}))
}

// followOrders runs what a replacement has printed for the new node.
func (l *life) followOrders(replaced *job) {
	for _, f := range l.findings(replaced) {
		if remedy, found := l.choose(f); found && f.Check == "orders" {
			l.follow(remedy)
		}
	}
}

// evictEpochs notes that the operators now mean to destroy the old epochs, and if asked the active ones too.
func (l *life) evictEpochs(withActive bool) {
	if !l.unattended {
		return
	}
	l.checkKept()
	l.require(commandsWork, l.everyEpoch(l.running(), func(_ string, k admin.KeysetInfo) error {
		if withActive || k.Kind != keystate.Active {
			l.ending[epochByID{k.ID, k.Epoch}] = true
		}
		return nil
	}))
}
