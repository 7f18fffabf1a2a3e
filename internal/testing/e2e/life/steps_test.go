//go:build system

package life

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A step is a procedure's name and its arguments, such as erase:t2:30d.
type step string

func (s step) parse() (p *procedure, args []string) {
	words := strings.Split(string(s), ":")
	for i := range procedures {
		if procedures[i].name == words[0] {
			return &procedures[i], words[1:]
		}
	}
	return nil, nil
}

var particulars = regexp.MustCompile(`:([cnt]\d+|orders2?)\b`)

// kind returns the step without the names of clients, nodes and keysets.
func (s step) kind() string { return particulars.ReplaceAllString(string(s), "") }

func split(text string) (steps []step) {
	for word := range strings.FieldsSeq(text) {
		steps = append(steps, step(word))
	}
	return steps
}

// parseSteps refuses a step that does not apply, since a mistyped life would otherwise pass.
func parseSteps(text string) ([]step, error) {
	steps, m := split(text), newModel()
	for i, s := range steps {
		if !m.take(s) {
			var possible []step
			for p := range procedures {
				possible = append(possible, m.possible(&procedures[p])...)
			}
			return nil, fmt.Errorf("step %d, %s, does not apply; these do: %s", i+1, s, cmp.Or(format(possible), "none"))
		}
		m.finish(s)
	}
	return steps, nil
}

// rehearse returns the model after some steps, of which it skips those that do not apply.
func rehearse(steps []step) (m *model, taken []step) {
	m = newModel()
	for _, s := range steps {
		if m.take(s) {
			m.finish(s)
			taken = append(taken, s)
		}
	}
	return m, taken
}

func format(steps []step) string { return strings.Trim(fmt.Sprint(steps), "[]") }

// A procedure is a task of the manual.
type procedure struct {
	name   string
	weight int // how often it is drawn, among those that apply
	// risky is set if it may lose the data of a suspended keyset or disturb a follower's wait, and is then favoured.
	risky bool
	// missable is set if a late operator can miss it.
	missable bool
	// upsets is set if it may hold an order, or leave a node without one. After any other step, the
	// long waits must need no remedy.
	upsets bool
	// unattended is set if it also applies while rotation runs unattended.
	unattended bool
	// lasts is roughly how long it takes, if a sign-up may get in its way.
	lasts time.Duration
	// options returns the arguments with which it applies, each joined by colons.
	options func(m *model) []string
	// sequels, if set, returns the options that continue a rare chain of steps, and are then favoured.
	sequels func(m *model) []string
	// intend changes the model. perform then does the same to the cluster.
	intend  func(m *model, args []string)
	perform func(l *life, args []string)
}

var (
	tenantWords = []string{"t1", "t2", "t3", "t4", "t5"}
	noArguments = []string{""}
)

var procedures = []procedure{
	{name: "install", perform: (*life).install,
		options: func(m *model) []string {
			options := []string{"orders", "tenants", "orders:tae3", "tenants:tae3", "orders:both"}
			unattended := cross(options, "unattended")
			options = append(options, cross(options, "following")...)
			return slices.Concat(options, cross(options, "busy"), unattended, []string{"orders:following:brief"})
		},
		intend: func(m *model, args []string) { m.install(args[0], args[1:]) }},
	{name: "client", weight: 3, unattended: true, perform: (*life).addClient,
		options: func(m *model) []string { return cross(freeNames(m), "reads", "none") },
		sequels: func(m *model) []string { return cross(m.grantees(true), "none") },
		intend:  func(m *model, args []string) { m.addClient(args[0], args[1] == "reads") }},
	{name: "revoke", weight: 3, unattended: true, perform: (*life).revoke, options: clients,
		sequels: func(m *model) []string { return m.grantees(false) },
		intend:  func(m *model, args []string) { m.keyOf(args[0]).revoked = true }},
	{name: "grant", weight: 3, perform: (*life).grantObject,
		options: func(m *model) []string { return cross(clients(m), m.in(active)...) },
		intend: func(m *model, args []string) {
			k := m.keyOf(args[0])
			k.granted = append(k.granted, args[1])
		}},
	{name: "create", weight: 1, perform: (*life).create,
		options: func(m *model) []string { return when(m.down == "", unused(m, "orders", "orders2")) },
		intend:  func(m *model, args []string) { m.create(args[0]) }},
	{name: "signup", weight: 3, unattended: true, perform: (*life).signUp,
		options: func(m *model) []string { return when(m.down == "", unused(m, tenantWords...)) },
		intend:  func(m *model, args []string) { m.create(args[0]) }},
	{name: "write", weight: 2, unattended: true, perform: (*life).write,
		options: func(m *model) []string { return m.in(active) },
		intend:  func(m *model, args []string) { m.keysets[args[0]].objects++ }},
	{name: "disable", weight: 3, missable: true, perform: (*life).disable, options: dispensable,
		intend: func(m *model, args []string) { m.order(args[0], disabled) }},
	{name: "enable", weight: 1, missable: true, upsets: true, perform: (*life).order,
		options: func(m *model) []string { return m.in(disabled) },
		intend:  func(m *model, args []string) { m.order(args[0], active) }},
	{name: "erase", weight: 4, missable: true, perform: (*life).order,
		options: func(m *model) []string {
			return cross(dispensable(m), append(when(!m.longWaits, []string{"2s"}), "30d")...)
		},
		intend: func(m *model, args []string) {
			if args[1] == "2s" {
				m.order(args[0], erased)
			} else {
				m.awaitDeletion(args[0])
			}
		}},
	{name: "elapse", weight: 1, perform: (*life).elapse,
		options: func(m *model) []string {
			return when(m.down == "", append(operatorsWaits(m), cross(m.followersWaits(), "follower")...))
		},
		sequels: func(m *model) []string { return when(!m.followerWaits(), operatorsWaits(m)) },
		intend: func(m *model, args []string) {
			if args[1] == "follower" {
				m.endFollowersWait(args[0])
			} else {
				m.endOperatorsWait(args[0])
			}
		}},
	{name: "use", weight: 2, upsets: true, perform: (*life).useDuringWait,
		options: func(m *model) []string { return when(m.down == "", m.in(awaitsDeletion)) },
		intend:  func(*model, []string) {}},
	{name: "minority", weight: 1, upsets: true, perform: (*life).eraseByTooFew,
		options: func(m *model) []string {
			// A cancellation that stands would keep the wait from passing, whatever the number of orders.
			uncancelled := slices.DeleteFunc(dispensable(m), func(word string) bool { return m.keysets[word].cancelled })
			return when(m.following && m.down == "", uncancelled)
		},
		intend: func(m *model, args []string) {
			m.order(args[0], awaitsDeletion)
			m.order(args[0], active)
		}},
	{name: "cancel", weight: 1, missable: true, upsets: true, perform: (*life).cancel,
		options: func(m *model) []string { return m.in(awaitsDeletion) },
		intend:  func(m *model, args []string) { m.order(args[0], active) }},
	{name: "dissent", weight: 3, upsets: true, perform: (*life).dissent,
		options: func(m *model) []string {
			some := append([]string{"one", "two"}, when(len(m.founders()) > 3, []string{"three"})...)
			return when(m.down == "", cross(cross(dispensable(m), some...), "keep", "erase"))
		},
		intend: func(m *model, args []string) {
			m.order(args[0], awaitsDeletion)
			switch {
			case args[2] == "keep":
				m.order(args[0], active)
			case m.longWaits:
				m.order(args[0], awaitsDeletion)
			default:
				m.order(args[0], erased)
			}
		}},
	{name: "yearly", weight: 2, risky: true, lasts: 3 * time.Second, perform: (*life).rotateAll,
		options: func(m *model) []string { return when(m.down == "", noArguments) },
		intend:  func(m *model, args []string) { m.rotateAll() }},
	{name: "epoch", weight: 5, unattended: true, perform: (*life).earlyEpoch,
		options: func(m *model) []string { return when(m.unattended && m.down == "" && !m.waiting, noArguments) },
		intend:  func(m *model, args []string) { m.waiting = true }},
	{name: "weeks", weight: 6, unattended: true, perform: (*life).passWeeks,
		options: func(m *model) []string { return when(m.unattended && m.down == "", noArguments) },
		intend:  func(m *model, args []string) { m.waiting = false }},
	{name: "pass", weight: 1, unattended: true, perform: (*life).routinePass,
		options: func(m *model) []string { return noArguments },
		sequels: func(m *model) []string { return when(m.down != "" && m.inWait(), noArguments) },
		intend:  func(m *model, args []string) { m.reported = true }},
	{name: "dump", weight: 1, risky: true, upsets: true, lasts: 5 * time.Second, perform: (*life).restoreDump,
		options: func(m *model) []string { return when(m.mayRestoreDump(), noArguments) },
		intend:  func(m *model, args []string) { m.rotateAll() }},
	{name: "stop", weight: 2, unattended: true, perform: (*life).stop,
		options: func(m *model) []string { return when(m.down == "", m.nodes) },
		intend:  func(m *model, args []string) { m.down = args[0] }},
	{name: "start", weight: 6, unattended: true, perform: (*life).bringBack,
		options: func(m *model) []string { return when(m.down != "", []string{m.down}) },
		intend:  func(m *model, args []string) { m.down = "" }},
	{name: "backup", weight: 3, perform: (*life).keepBackup,
		options: func(m *model) []string { return without(m.founders(), slices.Collect(maps.Keys(m.kept))...) },
		intend:  func(m *model, args []string) { m.keepBackup(args[0]) }},
	{name: "restore", weight: 2, risky: true, upsets: true, lasts: 3 * time.Second, unattended: true, perform: (*life).restore,
		options: func(m *model) []string {
			older := slices.DeleteFunc(losable(m), func(node string) bool { _, kept := m.kept[node]; return !kept })
			return append(cross(older, "older"), cross(losable(m), "fresh")...)
		},
		sequels: func(m *model) []string { return cross(m.outdated, "older") },
		intend:  func(m *model, args []string) { m.restore(args[0], args[1] == "older") }},
	{name: "add", weight: 1, lasts: time.Second, perform: (*life).addNode,
		options: func(m *model) []string {
			return when(m.down == "" && m.added == "" && len(m.nodes) < maxNodes, noArguments)
		},
		intend: func(m *model, args []string) { m.add() }},
	{name: "grow", weight: 4, risky: true, upsets: true, lasts: 5 * time.Second, unattended: true, perform: (*life).grow,
		options: func(m *model) []string { // a tae1 keyset would keep min_threshold below that of new tenants
			return when(m.mayResize() && m.threshold == 2 && m.suites == onlyTAE3, m.orOvertaken(noArguments))
		},
		sequels: func(m *model) []string { return m.overtaken(noArguments) },
		intend: func(m *model, args []string) {
			m.grow()
			m.noteOvertaken(args)
		}},
	{name: "shrink", weight: 3, risky: true, upsets: true, lasts: 5 * time.Second, unattended: true, perform: (*life).shrink,
		options: func(m *model) []string { return when(m.mayResize(), m.orOvertaken(m.leavers())) },
		sequels: func(m *model) []string { return m.overtaken(m.leavers()) },
		intend: func(m *model, args []string) {
			m.shrink(args[0])
			m.noteOvertaken(args)
		}},
	{name: "refresh", weight: 1, risky: true, lasts: time.Second, unattended: true, perform: (*life).refresh,
		options: func(m *model) []string { return when(m.down == "" && len(m.resharable()) > 0, noArguments) },
		intend:  func(m *model, args []string) { m.outdateBackups() }},
	{name: "replace", weight: 2, risky: true, upsets: true, lasts: 10 * time.Second, unattended: true, perform: (*life).replace,
		options: func(m *model) []string {
			hasty := when(m.longWaits && !m.reported && !m.ended, []string{"hasty"})
			overtaken := when(m.suites == onlyTAE1, m.overtaken(cross(losable(m), "lost")))
			return when(!m.evictionOpen(), append(cross(losable(m), append(hasty, "lost", "stolen")...), overtaken...))
		},
		sequels: func(m *model) []string { return m.overtaken(cross(losable(m), "lost")) },
		intend:  func(m *model, args []string) { m.replace(args[0]) }},
	{name: "late", weight: 1, perform: func(*life, []string) {},
		options: func(m *model) []string { return when(m.complete(), m.founders()) },
		intend:  func(m *model, args []string) { m.late = args[0] }},
	{name: "end", upsets: true, unattended: true, perform: (*life).end,
		options: func(m *model) []string { return when(!m.ended, noArguments) },
		intend:  func(m *model, args []string) { m.end() }},
}

func when(applies bool, options []string) []string {
	if !applies {
		return nil
	}
	return options
}

func cross(firsts []string, seconds ...string) (options []string) {
	for _, first := range firsts {
		for _, second := range seconds {
			options = append(options, first+":"+second)
		}
	}
	return options
}

func clientWords(m *model) []string {
	return append(when(m.ended, []string{lastClient}), "c1", "c2")
}

func clients(m *model) []string {
	return slices.DeleteFunc(clientWords(m), func(client string) bool { return m.keyOf(client) == nil })
}

// freeNames returns those that a new client may get. Object grants follow a name, so one that had any
// is free only once every node has deleted them, and no older backup can bring them back.
func freeNames(m *model) []string {
	mayRemain := m.down != "" || len(m.kept) > 0
	return without(clientWords(m), append(clients(m), when(mayRemain, m.grantees(true))...)...)
}

func unused(m *model, words ...string) []string {
	return without(words, slices.Collect(maps.Keys(m.keysets))...)
}

// dispensable returns the active tenants, unless only one is left: a pass needs a keyset.
func dispensable(m *model) []string {
	tenants := slices.DeleteFunc(m.in(active), func(word string) bool { return !isTenant(word) })
	return when(len(tenants) > 1, tenants)
}

// operatorsWaits returns the ways in which the operators' waits can end.
func operatorsWaits(m *model) []string {
	followed := slices.DeleteFunc(m.in(awaitsDeletion), func(word string) bool { return !m.hasFollower(word) })
	return append(cross(m.operatorsWaits(), "operators"), cross(followed, "rotating")...)
}

// losable returns the nodes whose loss leaves all others running.
func losable(m *model) []string {
	if m.down != "" {
		return without([]string{m.down}, m.added)
	}
	return m.founders()
}

// possible returns the steps of a procedure that apply now.
func (m *model) possible(p *procedure) (steps []step) {
	installed := len(m.nodes) > 0
	if installed == (p.name == "install") || m.unattended && !p.unattended {
		return nil
	}
	return p.steps(p.options(m))
}

func (p *procedure) steps(options []string) (steps []step) {
	for _, option := range options {
		steps = append(steps, step(strings.TrimSuffix(p.name+":"+option, ":")))
	}
	return steps
}

// take changes the model by a step, unless that does not apply. The caller then calls finish.
func (m *model) take(s step) (applies bool) {
	p, args := s.parse()
	if p == nil || !slices.Contains(m.possible(p), s) {
		return false
	}
	if !p.missable {
		m.late = ""
	}
	p.intend(m, args)
	return true
}

// finish brings back the operator who has missed a step, and returns the orders that are now due.
func (m *model) finish(s step) map[string][]string {
	if p, _ := s.parse(); p.missable {
		m.late = ""
	}
	return m.catchUp()
}

// draw returns a life with so many steps between its installation and its end. Each life omits a
// few procedures, so that the others meet more often.
func draw(seed uint64, length int) []step {
	random := rand.New(rand.NewPCG(seed, 0))
	omitted := map[string]bool{}
	for range 4 {
		omitted[procedures[random.IntN(len(procedures))].name] = true
	}
	delete(omitted, "write") // one procedure must always apply

	steps := []step{drawInstallation(random)}
	m := newModel()
	m.take(steps[0])
	if m.longWaits { // it takes these to reach a follower's wait
		delete(omitted, "erase")
		delete(omitted, "yearly")
		delete(omitted, "elapse")
	}
	if m.unattended { // nothing else moves the schedule on
		delete(omitted, "weeks")
		delete(omitted, "epoch")
	}
	for len(steps) <= length {
		omitted["late"] = omitted["late"] || len(steps) == length // no step would follow
		var lots [][]step
		for i := range procedures {
			if p := &procedures[i]; !omitted[p.name] {
				lots = append(lots, m.lots(p)...)
			}
		}
		lot := lots[random.IntN(len(lots))]
		s := lot[random.IntN(len(lot))]
		if p, _ := s.parse(); m.late != "" && !p.missable {
			steps = steps[:len(steps)-1] // the operator has missed nothing, so that was no step
		}
		m.take(s)
		m.finish(s)
		steps = append(steps, s)
	}
	_, steps = rehearse(append(steps, drawEnd(random, m)...))
	return steps
}

// drawInstallation gives three lives in four tae3 keysets from their start, and six in eight followers of orders.
// One in eight has unattended rotation.
func drawInstallation(random *rand.Rand) step {
	s := step("install:orders")
	suite := []step{"", ":tae3", ":tae3", ":both"}[random.IntN(4)]
	if suite != ":both" && random.IntN(4) == 0 {
		s = "install:tenants"
	}
	s += suite
	switch random.IntN(8) {
	case 0:
	case 1:
		return s + ":unattended"
	default:
		s += ":following"
	}
	if random.IntN(2) == 0 {
		s += ":busy"
	}
	return s
}

// drawEnd returns the steps that show that a quiet doctor means a margin: without any one node, reads,
// writes, a revocation and its replacement work. The last does not apply while doctor warns of an open eviction.
// The followers' waits end afterwards, or first if they may keep one open.
func drawEnd(random *rand.Rand, m *model) []step {
	nodes := without(m.nodes, m.added)
	loss := fmt.Sprintf("client:%[1]s:reads stop:%[2]s revoke:%[1]s replace:%[2]s:lost", lastClient, nodes[random.IntN(len(nodes))])
	waits := strings.Join(cross(cross([]string{"elapse"}, m.followersWaits()...), "follower"), " ")
	if m.evictionOpen() {
		return split("end " + waits + " " + loss)
	}
	if m.retired.ordered && !m.followerWaits() { // so that the loss falls inside a follower's wait
		return split("end elapse:epochs:operators " + loss)
	}
	return split("end " + loss + " " + waits)
}

// lots returns a procedure's share of the next draw. Each lot has the steps among which it chooses.
func (m *model) lots(p *procedure) (lots [][]step) {
	possible := m.possible(p)
	if len(possible) == 0 {
		return nil
	}
	lots = slices.Repeat([][]step{possible}, m.weight(p))
	if p.sequels == nil {
		return lots
	}
	sequels := slices.DeleteFunc(p.steps(p.sequels(m)), func(s step) bool { return !slices.Contains(possible, s) })
	if len(sequels) == 0 {
		return lots
	}
	return append(lots, slices.Repeat([][]step{sequels}, 10*p.weight)...)
}

func (m *model) weight(p *procedure) int {
	switch {
	case p.missable && m.late != "":
		return 10 * p.weight
	case p.risky && (len(m.suspended()) > 0 || m.followerWaits()):
		return 3 * p.weight
	case (p.name == "erase" || p.name == "yearly") && m.longWaits && !m.inWait():
		return 3 * p.weight
	}
	return p.weight
}

// shrink drops steps, with those that then no longer apply, for as long as the life still fails.
func shrink(steps []step, fails func([]step) bool) []step {
	tried := map[string]bool{}
	for dropped := true; dropped; {
		dropped = false
		for i := len(steps) - 1; i > 0; i-- { // nothing applies without the first
			_, shorter := rehearse(slices.Delete(slices.Clone(steps), i, i+1))
			if tried[format(shorter)] {
				continue
			}
			tried[format(shorter)] = true
			if fails(shorter) {
				steps = shorter
				dropped = true
			}
		}
	}
	return steps
}
