//go:build system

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

	suites    suites
	following bool // the nodes have order_approvals
	longWaits bool // they also keep the week of destroy.min_wait, so that only the step elapse ends a wait
	busy      bool // tenants also sign up in the middle of steps
	// unattended is set if the nodes create and destroy epochs by themselves.
	unattended bool
	// waiting is set if every member is known to have an unattended wait for each old epoch of overtakenTenant, and there is one.
	waiting bool
	// threshold is that of the tae3 keysets and of all new ones, and also access_approvals.
	threshold int
	// resized says what the last step that grew or shrank the cluster has changed.
	resized struct {
		newcomer  string
		threshold bool
		hadKeys   bool // the node that has left, of a keyset that is to stay
	}

	down string // the node that is stopped
	late string // the node whose operator misses the next step
	// owed has, by node, the keysets whose last order its operator has missed.
	owed map[string][]string
	// kept has, by node with an older backup, the keysets whose last order came after that.
	kept map[string][]string
	// outdated are the nodes whose older backup precedes an erasure, a rotation or a reshare.
	outdated []string
	// beforeEviction are those whose older backup also has epochs of a node that has left since.
	beforeEviction []string

	retired  retiredEpochs
	reported bool // a pass has told the nodes of the stores
	ended    bool
}

// retiredEpochs has the long waits for the retired epochs of all keysets.
type retiredEpochs struct {
	follower string // the node whose operator has given no order
	ordered  bool   // the operators' waits run
	leftover bool   // those have ended, and a follower or a restored node may still wait
	exposed  bool   // a former member had some of the epochs for which a node waits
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

	// follower is the member whose operator leaves the awaited deletion to order_approvals, if any.
	follower string
	// lagging are the members that still wait to delete a keyset that the others have erased.
	lagging []string
	// restored is set if one of them was restored. Its backup may have lacked the keyset.
	restored bool
	// forgotten is set if a member was restored without the keyset, and too few show it as deleted for
	// it to take over the name. That postpones the follower's wait until doctor offers --now.
	forgotten bool
	// setbacks counts, during a follower's wait, the members that left or were restored without
	// the keyset, and the rises of the threshold.
	setbacks int
	// backedUp are the members whose older backup has its keys.
	backedUp []string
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

// leftover returns the erased keysets for which some member still waits.
func (m *model) leftover() []string {
	return slices.DeleteFunc(m.in(erased), func(word string) bool { return len(m.keysets[word].lagging) == 0 })
}

// gone returns the keysets that every member has erased.
func (m *model) gone() []string { return without(m.in(erased), m.leftover()...) }

// followerWaits reports whether a node may be waiting to erase what the others have.
func (m *model) followerWaits() bool { return m.retired.leftover || len(m.leftover()) > 0 }

// inWait reports whether a long wait runs on any node.
func (m *model) inWait() bool {
	return m.longWaits && (m.retired.ordered || len(m.in(awaitsDeletion)) > 0 || m.followerWaits())
}

func without(list []string, items ...string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(items, item) })
}

func (m *model) running() []string { return without(m.nodes, m.down) }

// founders returns the running nodes that are members of every keyset.
func (m *model) founders() []string { return without(m.nodes, m.down, m.added) }

// present returns the members of a keyset whose operators have given its last order.
func (m *model) present(word string) []string {
	members := without(m.keysets[word].members, m.down, m.keysets[word].follower)
	return slices.DeleteFunc(members, func(node string) bool { return slices.Contains(m.owed[node], word) })
}

func (m *model) hasFollower(word string) bool { return m.keysets[word].follower != "" }

// lacksQuorum reports whether a client may be unable to tell that a keyset is disabled: its follower
// serves it, and a member is silent.
func (m *model) lacksQuorum(word string) bool { return m.hasFollower(word) && m.down != "" }

// isOwed reports whether some operator has missed a keyset's last order.
func (m *model) isOwed(word string) bool {
	return slices.ContainsFunc(m.nodes, func(node string) bool { return slices.Contains(m.owed[node], word) })
}

// complete reports whether every node runs, and every operator is there.
func (m *model) complete() bool { return m.down == "" && m.late == "" }

// evictionOpen reports whether a former member's keys may last for as long as a keyset or a long wait does.
func (m *model) evictionOpen() bool {
	exposed := func(word string) bool { return m.keysets[word].exposed }
	return m.retired.exposed || slices.ContainsFunc(m.unerased(), exposed) || slices.ContainsFunc(m.leftover(), exposed)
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
	m.longWaits = m.following && !slices.Contains(options, "brief")
	m.unattended = slices.Contains(options, "unattended")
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

// orOvertaken adds to each option of a reshare the one in which a wait ends after the proposal.
func (m *model) orOvertaken(options []string) []string {
	return slices.Concat(options, m.overtaken(options))
}

func (m *model) overtaken(options []string) (variants []string) {
	for _, option := range when(m.waiting && m.down == "", options) {
		variants = append(variants, strings.TrimPrefix(option+":overtaken", ":"))
	}
	return variants
}

// noteOvertaken uses up the wait if a step's arguments say so.
func (m *model) noteOvertaken(args []string) {
	m.waiting = m.waiting && !isOvertaken(args)
}

func isOvertaken(args []string) bool { return slices.Contains(args, "overtaken") }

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
	m.nodes, m.added = without(m.nodes, leaver), ""
	delete(m.kept, leaver)
	m.resized.hadKeys = slices.ContainsFunc(m.in(active, disabled), func(word string) bool { return slices.Contains(m.keysets[word].members, leaver) })
	for _, k := range m.keysets {
		k.loseMember(leaver)
	}
	if m.resized.hadKeys || m.evictionOpen() {
		m.oweDeletions()
	}
	if m.resized.hadKeys {
		m.evict()
	}
	m.reshare()
}

func (k *keyset) noteSetback(happened bool) {
	if happened && len(k.lagging) > 0 {
		k.setbacks++
	}
}

// nameless reports whether too few nodes may show the keyset as deleted for the others to take over
// its name, as "Deleted names" in docs/spec/tenants.md says. One setback always leaves enough.
func (k *keyset) nameless() bool { return k.setbacks > 1 }

func (k *keyset) loseMember(node string) {
	k.noteSetback(slices.Contains(k.members, node))
	k.lagging = without(k.lagging, node)
	if k.follower == node { // its successor is told to repeat the order
		k.follower = ""
	}
	remains := k.state == awaitsDeletion || len(k.lagging) > 0
	k.exposed = k.exposed || remains && slices.Contains(k.members, node)
}

// oweDeletions has a follower's operator repeat the awaited deletions, as "If a keyset is disabled" in
// docs/incidents.md says. That node would serve the epochs that a former member had.
func (m *model) oweDeletions() {
	for _, word := range m.in(awaitsDeletion) {
		if k := m.keysets[word]; k.follower != "" {
			m.owed[k.follower] = append(m.owed[k.follower], word)
			if since, ok := m.kept[k.follower]; ok {
				m.kept[k.follower] = append(since, word)
			}
			k.follower = ""
		}
	}
}

// evict ends the waits for retired epochs, since every operator orders their destruction and shortens the wait.
func (m *model) evict() {
	m.retired, m.reported = retiredEpochs{}, true
	m.waiting = false
	m.beforeEviction = slices.Sorted(maps.Keys(m.kept))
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
		k.noteSetback(m.threshold > before)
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
	k.state, k.follower = state, ""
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

// awaitDeletion leaves out one operator if the life has long waits, and no other is missing. A node
// follows nothing against its own cancellation.
func (m *model) awaitDeletion(word string) {
	m.order(word, awaitsDeletion)
	if k := m.keysets[word]; m.longWaits && m.complete() && !k.cancelled {
		k.follower = m.founders()[2]
		if since, ok := m.kept[k.follower]; ok {
			m.kept[k.follower] = without(since, word)
		}
	}
}

func (m *model) rotateAll() {
	m.outdateBackups()
	m.reported = true
	if m.longWaits {
		m.retired.follower, m.retired.ordered = m.founders()[2], true
	}
}

// allEpochs stands in a step for the retired epochs of all keysets.
const allEpochs = "epochs"

// operatorsWaits returns what the operators' nodes wait to erase.
func (m *model) operatorsWaits() []string {
	return slices.Concat(when(m.longWaits, m.in(awaitsDeletion)), when(m.retired.ordered, []string{allEpochs}))
}

// followersWaits returns what other nodes wait to erase after them.
func (m *model) followersWaits() []string {
	return slices.Concat(m.leftover(), when(m.retired.leftover, []string{allEpochs}))
}

func (m *model) endOperatorsWait(word string) {
	m.outdateBackups()
	if word == allEpochs {
		m.retired.ordered, m.retired.leftover = false, true
		return
	}
	k := m.keysets[word]
	k.state, k.lagging, k.follower = erased, when(k.follower != "", []string{k.follower}), ""
}

func (m *model) endFollowersWait(word string) {
	m.outdateBackups()
	if word == allEpochs {
		m.retired.leftover, m.retired.exposed = false, false
		return
	}
	k := m.keysets[word]
	k.lagging, k.restored = nil, false
}

func (m *model) keepBackup(node string) {
	m.kept[node] = nil
	for _, k := range m.keysets {
		hasKeys := k.state != erased || slices.Contains(k.lagging, node)
		k.backedUp = append(without(k.backedUp, node), when(hasKeys, []string{node})...)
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
	if older && m.longWaits {
		m.bringBackErased(node)
	}
	for _, k := range m.keysets {
		k.restored = k.restored || slices.Contains(k.lagging, node)
	}
	delete(m.kept, node)
	m.outdated, m.beforeEviction = without(m.outdated, node), without(m.beforeEviction, node)
	m.down = ""
}

// bringBackErased has a node wait for the keys in its older backup that the others have erased since.
func (m *model) bringBackErased(node string) {
	exposed := slices.Contains(m.beforeEviction, node)
	m.retired.leftover = m.retired.leftover || slices.Contains(m.outdated, node)
	m.retired.exposed = m.retired.exposed || exposed
	for _, word := range m.in(erased) {
		k := m.keysets[word]
		k.noteSetback(!slices.Contains(k.backedUp, node))
		k.lagging = append(without(k.lagging, node), when(slices.Contains(k.backedUp, node), []string{node})...)
		k.exposed = k.exposed || exposed
		deleters := without(k.members, append(slices.Clone(k.lagging), node)...)
		k.forgotten = k.forgotten || !slices.Contains(k.backedUp, node) && len(deleters) < m.threshold
	}
}

func (m *model) replace(old string) {
	successor := m.nextName()
	m.nodes = append(without(m.nodes, old), successor)
	for _, k := range m.keysets { // of an erased one, the successor takes over the name
		k.loseMember(old)
		k.members = append(without(k.members, old), successor)
	}
	delete(m.owed, old)
	delete(m.kept, old)
	m.oweDeletions()
	m.evict()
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
