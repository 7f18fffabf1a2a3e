package life

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A model records what the operators intend. It never reads a node's state, and knows no epochs.
type model struct {
	nodes   []string
	named   int                // the highest number in a node's name
	added   string             // the node that was added, and lacks some keysets from before
	keysets map[string]*keyset // by their word in a step
	keys    []*key             // of the clients that steps have added, also the revoked ones

	// strangers are the removed nodes that some keyset never had as a member.
	strangers []string

	suites    suites
	following bool // the nodes have order_approvals
	busy      bool // tenants also sign up in the middle of steps
	// threshold is that of the tae3 keysets and of all new ones, and also access_approvals.
	threshold int
	// resized says what the last step that grew or shrank the cluster has changed.
	resized struct {
		newcomer  string
		threshold bool
		hadKeys   bool // the node that has left
	}

	down string // the node that is stopped
	late string // the node whose operator misses the next step
	// owed has, by node, the keysets whose last order its operator has missed.
	owed map[string][]string
	// kept has, by node with an older backup, the keysets whose last order came after that.
	kept map[string][]string
	// outdated are the nodes whose older backup precedes an erasure, a rotation or a reshare.
	outdated []string
	ended    bool
}

// suites is the set-up with which a life begins.
type suites string

const (
	onlyTAE1   suites = "tae1 at 2 of 4"
	onlyTAE3   suites = "tae3 at 2 of 3"
	bothSuites suites = "both suites at 2 of 4" // the tenants have tae3
)

// The fewest and the most nodes of a cluster.
const minNodes, maxNodes = 3, 5

type keysetState int

const (
	active keysetState = iota
	disabled
	awaitsDeletion
	erased
)

type keyset struct {
	state   keysetState
	tae3    bool
	members []string
	objects int
	// cancelled is set once a deletion was cancelled.
	cancelled bool
	// exposed is set if it awaited deletion when a member has left. If that is cancelled, the
	// advised wait for the member's epochs outlasts any life.
	exposed bool
}

// A key is one that a client has, or had.
type key struct {
	client   string
	machine  string // where it lies
	readsAll bool
	granted  []string // the keysets whose first object it may read
	revoked  bool
}

func newModel() *model {
	return &model{keysets: map[string]*keyset{}, owed: map[string][]string{}, kept: map[string][]string{}}
}

func isTenant(word string) bool { return strings.HasPrefix(word, "t") }

// nameOf returns the name of the keyset for which a word stands.
func nameOf(word string) string {
	if isTenant(word) {
		return "tenant-" + word
	}
	return word
}

func plaintext(word string, object int) string { return fmt.Sprintf("object %d of %s", object, word) }

// in returns the keysets that are in one of the states, sorted.
func (m *model) in(states ...keysetState) []string {
	words := slices.Sorted(maps.Keys(m.keysets))
	return slices.DeleteFunc(words, func(word string) bool { return !slices.Contains(states, m.keysets[word].state) })
}

func (m *model) unerased() []string { return m.in(active, disabled, awaitsDeletion) }

func (m *model) suspended() []string { return m.in(disabled, awaitsDeletion) }

func without(list []string, items ...string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(items, item) })
}

func (m *model) running() []string { return without(m.nodes, m.down) }

// founders returns the running nodes that are members of every keyset.
func (m *model) founders() []string { return without(m.nodes, m.down, m.added) }

// present returns the members of a keyset whose operators have given its last order.
func (m *model) present(word string) []string {
	members := without(m.keysets[word].members, m.down)
	return slices.DeleteFunc(members, func(node string) bool { return slices.Contains(m.owed[node], word) })
}

// isOwed reports whether some operator has missed a keyset's last order.
func (m *model) isOwed(word string) bool {
	return slices.ContainsFunc(m.nodes, func(node string) bool { return slices.Contains(m.owed[node], word) })
}

// complete reports whether every node runs, and every operator is there.
func (m *model) complete() bool { return m.down == "" && m.late == "" }

// evictionOpen reports whether a former member's keys may last for as long as a keyset does.
func (m *model) evictionOpen() bool {
	return slices.ContainsFunc(m.unerased(), func(word string) bool { return m.keysets[word].exposed })
}

// keyOf returns a client's present key, or nil.
func (m *model) keyOf(client string) *key {
	for _, k := range m.keys {
		if k.client == client && !k.revoked {
			return k
		}
	}
	return nil
}

// grantees returns the clients of the revoked keys, or of the others, that were granted an object.
func (m *model) grantees(revoked bool) (clients []string) {
	for _, k := range m.keys {
		if k.revoked == revoked && len(k.granted) > 0 {
			clients = append(clients, k.client)
		}
	}
	return clients
}

func (m *model) keyMachines() (machines []string) {
	for _, k := range m.keys {
		machines = append(machines, k.machine)
	}
	return machines
}

// mayRead reports whether a key may read the first object of a keyset.
func (m *model) mayRead(k *key, word string) bool {
	entitled := k.readsAll || slices.Contains(k.granted, word)
	return entitled && !k.revoked && m.keysets[word].state == active
}

func (m *model) install(first string, options []string) {
	m.following, m.busy = slices.Contains(options, "following"), slices.Contains(options, "busy")
	m.suites, m.threshold = onlyTAE1, 2
	size := 4
	switch {
	case slices.Contains(options, "tae3"):
		m.suites, size = onlyTAE3, 3
	case slices.Contains(options, "both"):
		m.suites = bothSuites
	}
	for range size {
		m.nodes = append(m.nodes, m.nextName())
	}
	if first == "orders" {
		m.create(first)
	}
	m.create("t1")
	m.create("t2")
}

func (m *model) nextName() string {
	m.named++
	return m.lastName()
}

func (m *model) lastName() string { return fmt.Sprint("n", m.named) }

// create gives the second of the operators' keysets tae3 in every set-up.
func (m *model) create(word string) {
	tae3 := m.suites == onlyTAE3 || m.suites == bothSuites && isTenant(word) || word == "orders2"
	m.keysets[word] = &keyset{tae3: tae3, members: slices.Clone(m.nodes), objects: 1}
}

// resharable returns the tae3 keysets.
func (m *model) resharable() []string {
	return slices.DeleteFunc(m.unerased(), func(word string) bool { return !m.keysets[word].tae3 })
}

func (m *model) add() {
	m.added = m.nextName()
	m.nodes = append(m.nodes, m.added)
}

// mayResize reports whether the operators can follow the guide to growing and shrinking.
func (m *model) mayResize() bool { return m.suites != onlyTAE1 && m.down == "" }

// leavers returns the nodes without which the cluster can do. A tae1 keyset keeps its members.
func (m *model) leavers() []string {
	if m.added != "" {
		return []string{m.added}
	}
	return when(m.suites == onlyTAE3 && len(m.nodes) > minNodes, m.nodes)
}

// grow takes the node that was added, or else a new one.
func (m *model) grow() {
	if m.added == "" {
		m.add()
	}
	m.resized.newcomer = m.added
	if m.suites == onlyTAE3 {
		m.added = ""
	}
	m.reshare()
}

func (m *model) shrink(leaver string) {
	if leaver == m.added {
		m.strangers = append(m.strangers, leaver)
	}
	m.nodes, m.added = without(m.nodes, leaver), ""
	delete(m.kept, leaver)
	m.resized.hadKeys = slices.ContainsFunc(m.in(active), func(word string) bool { return slices.Contains(m.keysets[word].members, leaver) })
	for _, k := range m.keysets {
		k.exposed = k.exposed || k.state == awaitsDeletion && slices.Contains(k.members, leaver)
	}
	m.reshare()
}

// reshare gives the tae3 keysets to all nodes: at 2 of 3, 2 of 4 or 3 of 5.
func (m *model) reshare() {
	before := m.threshold
	m.threshold = (len(m.nodes) + 1) / 2
	m.resized.threshold = m.threshold != before
	for _, k := range m.keysets {
		if k.tae3 {
			k.members = slices.Clone(m.nodes)
		}
	}
	m.outdateBackups()
}

func (m *model) addClient(client string, readsAll bool) {
	m.keys = append(m.keys, &key{client: client, machine: fmt.Sprintf("%s-key%d", client, len(m.keys)+1), readsAll: readsAll})
}

// order changes a keyset's state, and notes who will have to repeat that.
func (m *model) order(word string, state keysetState) {
	k := m.keysets[word]
	k.cancelled = k.cancelled || k.state == awaitsDeletion
	k.state = state
	if state == erased {
		m.outdateBackups()
	}
	for _, node := range k.members {
		if node == m.down || node == m.late {
			m.owed[node] = append(without(m.owed[node], word), word)
		}
		if since, ok := m.kept[node]; ok {
			m.kept[node] = append(without(since, word), word)
		}
	}
}

func (m *model) outdateBackups() { m.outdated = slices.Sorted(maps.Keys(m.kept)) }

// restore leaves the node's operator with the orders that came after the backup. A finished erasure
// is not among them, since doctor must name that.
func (m *model) restore(node string, older bool) {
	if older {
		since := without(m.kept[node], m.in(erased)...)
		m.owed[node] = append(without(m.owed[node], since...), since...)
	}
	delete(m.kept, node)
	m.outdated = without(m.outdated, node)
	m.down = ""
}

func (m *model) replace(old string) {
	successor := m.nextName()
	m.nodes = append(without(m.nodes, old), successor)
	for _, k := range m.keysets { // of an erased one, the successor takes over the name
		k.members = append(without(k.members, old), successor)
		k.exposed = k.state == awaitsDeletion
	}
	delete(m.owed, old)
	delete(m.kept, old)
	m.outdateBackups()
	m.down = ""
}

// end resumes whatever is suspended, since only that shows its data lost.
func (m *model) end() {
	m.down = ""
	m.ended = true
	for _, word := range m.suspended() {
		m.order(word, active)
		for _, node := range m.keysets[word].members {
			m.owed[node] = append(without(m.owed[node], word), word)
		}
	}
	m.create(lastTenant)
}

// lastTenant signs up at the end of a life, and lastClient is added and revoked after that.
const lastTenant, lastClient = "t9", "c9"

// catchUp returns the orders that the operators of the running nodes owe, which they now give.
func (m *model) catchUp() map[string][]string {
	due := map[string][]string{}
	for _, node := range m.running() {
		if len(m.owed[node]) > 0 {
			due[node] = m.owed[node]
		}
		delete(m.owed, node)
	}
	return due
}
