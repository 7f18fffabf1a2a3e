//go:build system

package life

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/node/admin"
)

// maxRounds bounds how often the remedy of one finding is followed.
const maxRounds = 3

// keysetOf returns the keyset that a finding is about, or nil.
func (m *model) keysetOf(f doctor.JSONFinding) *keyset {
	for word, k := range m.keysets {
		if f.Check == "keyset "+nameOf(word) {
			return k
		}
	}
	return nil
}

// choose returns the first remedy with commands that agrees with the model.
func (m *model) choose(f doctor.JSONFinding) (remedy admin.Remedy, found bool) {
	k := m.keysetOf(f)
	ending := k != nil && (k.state == awaitsDeletion || k.state == erased)
	// A deletion was cancelled before the keyset was disabled. The operator repeats that order too.
	cancelled := k != nil && !ending && slices.ContainsFunc(f.Remedies, cancelsDeletion)
	agrees := map[admin.Effect]bool{
		admin.Completes: true,
		admin.Undoes:    cancelled || k != nil && k.state == active,
		admin.GivesUp:   ending || f.Check == "backup", // no dump needs an archived epoch
	}
	i := slices.IndexFunc(f.Remedies, func(r admin.Remedy) bool { return agrees[r.Effect] && len(r.Commands) > 0 && !cancelsOverdueWait(f, r) })
	if i < 0 {
		return admin.Remedy{}, false
	}
	return f.Remedies[i], true
}

// cancelsOverdueWait reports whether a remedy is the cancellation that every wait offers. It ends no obstacle.
func cancelsOverdueWait(f doctor.JSONFinding, r admin.Remedy) bool {
	return r.Advice == "to keep the keys" && strings.Contains(f.Text, " overdue")
}

func cancelsDeletion(r admin.Remedy) bool {
	deletes := func(c admin.Command) bool { return strings.HasPrefix(c.Line, "tae-node keyset delete ") }
	return r.Effect == admin.Undoes && slices.ContainsFunc(r.Commands, deletes)
}

// intends reports whether a finding only describes what the operators want.
func (m *model) intends(f doctor.JSONFinding) bool {
	if f.Level != doctor.Warn {
		return f.Level == doctor.OK
	}
	if f.Check == "audit shipping" { // these operators do not set it up
		return strings.HasPrefix(f.Text, "the log awaits its first shipment")
	}
	if f.Check == "backup" { // a lost or restored node has cost an archive one copy, and the others stay
		return strings.Contains(f.Remedy, "lost for good") && len(f.Remedies) == 0
	}
	if f.Check == "replacement" || f.Check == "members" && m.longWaits {
		return m.evictionOpen() && len(f.Remedies) == 0
	}
	k := m.keysetOf(f)
	suspended := k != nil && (k.state == disabled || k.state == awaitsDeletion)
	onlyUndoes := len(f.Remedies) > 0 && !slices.ContainsFunc(f.Remedies, func(r admin.Remedy) bool { return r.Effect != admin.Undoes })
	return suspended && onlyUndoes
}

func (l *life) allFindings(j *job) []doctor.JSONFinding {
	var report doctor.JSONReport
	if err := json.Unmarshal(j.stdout, &report); err != nil {
		l.require(commandsWork, errors.Join(j.err, fmt.Errorf("got no report: %w", err)))
	}
	return report.Findings
}

// findings returns those of a report that the model does not intend.
func (l *life) findings(j *job) []doctor.JSONFinding {
	return slices.DeleteFunc(l.allFindings(j), func(f doctor.JSONFinding) bool { return l.intends(f) || l.describesOutdatedWait(f) })
}

// followDoctors follows the advice of every node, until none has any and all are ready. It reports
// whether there was a remedy to follow.
func (l *life) followDoctors() (advised bool) {
	o := newOperators(l)
	l.await(adviceHeals, func() error { return errors.Join(o.consult(l.nodes, false), l.unready()) })
	return len(o.rounds) > 0
}

// operators remember what the doctors have said during one step.
type operators struct {
	*life
	rounds map[string]int // by finding
}

func newOperators(l *life) *operators { return &operators{life: l, rounds: map[string]int{}} }

// consult returns the findings of some nodes, or only those that can be remedied. On each node, it follows
// the first that a second look still shows: one that passes by itself needs no remedy, and each remedy may end others.
func (o *operators) consult(nodes []string, onlyRemediable bool) error {
	command := o.page("install.md", "## Check the installation", "tae-node doctor", "doctor", "doctor --json")
	var open []error
	for i, j := range o.together(nodes, command) {
		node, due := nodes[i], map[string]bool{}
		for _, f := range o.findings(j) {
			remedy, found := o.chooseOn(node, f)
			found = found && !o.needsNoRemedy(f)
			id := findingID(node, f, remedy)
			if found && o.rounds[id] < maxRounds {
				due[id] = true
			}
			if found || !onlyRemediable {
				open = append(open, fmt.Errorf("%s, after %d rounds: %s: %s; remedy: %s %v", node, o.rounds[id], f.Check, f.Text, f.Remedy, f.Remedies))
			}
		}
		if len(due) == 0 {
			continue
		}
		for _, f := range o.findings(o.try(node, command)) {
			remedy, _ := o.chooseOn(node, f)
			if id := findingID(node, f, remedy); due[id] {
				o.followFinding(node, f, remedy)
				o.rounds[id]++
				break
			}
		}
	}
	return errors.Join(open...)
}

var keysetNames = regexp.MustCompile(`\b(orders|tenant-)[\w-]*`)

// findingID leaves out times and counts, but not keysets: after the repair of each, the same remedy may be due again.
func findingID(node string, f doctor.JSONFinding, remedy admin.Remedy) string {
	return fmt.Sprint(node, f.Check, keysetNames.FindAllString(f.Text, -1), remedy)
}

// chooseOn is choose for a node's operator, who also follows doctor's referral to step 3 of "One node is lost" in
// docs/recovery.md. The model answers that step's question, whether the keyset was deleted.
func (m *model) chooseOn(node string, f doctor.JSONFinding) (remedy admin.Remedy, found bool) {
	if k := m.keysetOf(f); k == nil || k.state != erased || f.Remedy != doctor.DeletedRemedy {
		return m.choose(f)
	}
	deletion := admin.Command{Node: node, Line: "tae-node keyset delete " + strings.TrimPrefix(f.Check, "keyset ") + " --now --dir node"}
	return admin.Remedy{Effect: admin.GivesUp, Advice: f.Remedy, Commands: []admin.Command{deletion}}, true
}

// needsNoRemedy reports whether a finding must pass by itself, since it can only come from a long wait
// that nothing has upset. Its remedy would hide a false alarm.
func (l *life) needsNoRemedy(f doctor.JSONFinding) bool {
	return l.longWaits && !l.upset && (l.keysetOf(f) != nil || f.Check == "backup" || f.Check == "members")
}

// followReports follows what some commands have left to do, and each remedy only once.
func (l *life) followReports(jobs ...*job) {
	followed := map[string]bool{}
	for _, j := range jobs {
		for _, f := range l.findings(j) {
			remedy, found := l.choose(f)
			if !found {
				l.require(adviceHeals, fmt.Errorf("no remedy agrees with the model: %+v", f))
			}
			if id := strings.ReplaceAll(fmt.Sprint(remedy), "--dir DIR", "--dir node"); !followed[id] {
				followed[id] = true
				l.follow(remedy)
			}
		}
	}
}

// follow runs a remedy's commands in order. One that waits runs beside the approvals that follow it.
func (l *life) follow(remedy admin.Remedy) {
	l.Logf("following the advice: %s", remedy.Advice)
	defer func() { l.advised = time.Now() }()
	var waiting []*job
	var approvals []admin.Command
	for _, c := range remedy.Commands {
		line := localize(c)
		switch {
		case c.Client != "":
			l.pass(line)
		case strings.HasPrefix(line, "tae-node run "):
			l.startNodes(c.Node)
		case c.Waits:
			waiting = append(waiting, l.begin(c.Node, line))
		case len(waiting) > 0 && strings.HasPrefix(line, "tae-node keyset accept "):
			approvals = append(approvals, c)
		default:
			l.approveUntilDone(waiting, approvals)
			l.await(adviceHeals, func() error {
				j := l.try(c.Node, line)
				l.heedLostRecords(j)
				if j.err != nil && l.following && strings.Contains(j.err.Error(), " is deleted") {
					return nil // the node was faster than its operator
				}
				if j.failedOnly("stays held (on another member)") {
					return nil // that member's doctor must advise its operator, and this one's must then advise the command again
				}
				return j.err
			})
		}
	}
	l.approveUntilDone(waiting, approvals)
}

// approveUntilDone repeats the approvals, since each fails until its request arrives.
func (l *life) approveUntilDone(waiting []*job, approvals []admin.Command) {
	for _, j := range waiting {
		l.await(adviceHeals, func() error {
			if j.finished() {
				return nil
			}
			asked := l.asked()
			for _, c := range approvals {
				if slices.Contains(asked, c.Node) {
					l.try(c.Node, localize(c))
				}
			}
			return fmt.Errorf("a command does not end, despite %v", approvals)
		})
		l.require(adviceHeals, j.err)
	}
}

func localize(c admin.Command) string { return strings.ReplaceAll(c.Line, "--dir DIR", "--dir node") }

// either has a node's operator draw between a command of the guide and the same command as a report
// prints it for that node, if it does.
func (l *life) either(node, guide string, report *job) string {
	if l.random.IntN(2) == 0 {
		return guide
	}
	verb := strings.Join(strings.Fields(guide)[:3], " ")
	for _, f := range l.findings(report) {
		remedy, _ := l.choose(f)
		for _, c := range remedy.Commands {
			if c.Node == node && strings.HasPrefix(c.Line, verb) {
				l.record(node + " takes the printed command\n")
				return localize(c)
			}
		}
	}
	return guide
}
