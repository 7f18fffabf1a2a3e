//go:build system

package life

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// This file has the procedures for clients, keysets and objects.

var (
	publicKey      = regexp.MustCompile(`ed25519:[0-9a-f]+`)
	objectIdentity = regexp.MustCompile(`(?i)identity\W+([0-9a-f]{64})`)
)

// initClient makes a client's key on a machine.
func (l *life) initClient(machine, name string) {
	descriptors := "../" + strings.Join(l.nodes, "/*.pub ../") + "/*.pub"
	l.run(machine, l.page("install-by-hand.md", "## 6. Add an application", "tae-client init", "shop", name, "n1.pub n2.pub n3.pub n4.pub", descriptors))
}

func (l *life) giveClusterFile(machines ...string) {
	const page, heading = "operations/clients.md", "## Give a client the cluster file"
	operator := l.founders()[0]
	l.run(operator, "cp ../repository/access.yaml .")
	status, export, _ := strings.Cut(l.page(page, heading, "access export"), "\n")
	l.await(commandsWork, func() error {
		j := l.try(operator, status)
		_, obstacles, _ := strings.Cut(string(j.stderr), " is not complete: ")
		if l.down != "" && strings.HasPrefix(obstacles, l.down+" is ") && !strings.Contains(obstacles, "; ") {
			return nil // the guide lets the operator go on
		}
		return j.err
	})
	l.run(operator, export)
	l.runAll(machines, fmt.Sprintf("cp ../%s/next.yaml .\n", operator)+l.page(page, heading, "mv next.yaml"))
}

// updateKeyMachines follows a change of nodes. A revoked key cannot learn of it, and must still find every quorum.
func (l *life) updateKeyMachines() {
	if len(l.keys) > 0 {
		l.giveClusterFile(l.keyMachines()...)
	}
}

// accessFile commits and returns the next version, with the clients of the model.
func (l *life) accessFile() string {
	l.serial++
	text := fmt.Sprintf("version: 1\nserial: %d\nclients:\n", l.serial)
	add := func(machine, client, rights string) {
		key := publicKey.FindString(l.run(machine, "cat "+client+".pub"))
		text += fmt.Sprintf("  %s: {keys: [%s], rights: {%s}}\n", client, key, rights)
	}
	add("shop", "shop", "orders*: {encrypt: true, decrypt: true}, tenant-*: {encrypt: true, decrypt: true}")
	add(appClient, appClient, "'*': {encrypt: true, decrypt: true}")
	add(signUpClient, signUpClient, "tenant-*: {create: true}")
	add("rotator", "rotator", "'*': {rotate: true}")
	for _, k := range l.keys {
		switch {
		case k.revoked:
		case k.readsAll:
			add(k.machine, k.client, "'*': {decrypt: true}")
		default:
			add(k.machine, k.client, "")
		}
	}
	l.Save("repository", "access.yaml", text)
	return text
}

// approve has one operator after another approve the next access file, until one sees it in force.
// An added node's operator is the second, and may be told that their approval does not count.
func (l *life) approve() {
	file := l.accessFile()
	command := l.page("install-by-hand.md", "## 6. Add an application", "access approve")
	approveOn := func(node string) {
		l.Save(node, "access.yaml", file)
		l.awaitVersion(node, l.serial-1)
		l.insist(commandsWork, node, command)
	}
	approveOn(l.founders()[0])
	if l.added != "" && l.added != l.down {
		l.Save(l.added, "access.yaml", file)
		l.awaitVersion(l.added, l.serial-1)
		if l.try(l.added, command).err == nil && l.version(l.added) == l.serial {
			return
		}
	}
	for _, node := range l.founders()[1:l.threshold] {
		approveOn(node)
	}
	l.awaitVersion(l.founders()[0], l.serial)
}

// version returns the serial of the access file that is in force on a node, or 0.
func (l *life) version(node string) int {
	var export struct {
		Serial  int  `json:"serial"`
		InForce bool `json:"in_force"`
	}
	if json.Unmarshal(l.try(node, "tae-node access export --json --dir node").stdout, &export) != nil || !export.InForce {
		return 0
	}
	return export.Serial
}

func (l *life) awaitVersion(node string, serial int) {
	l.await(commandsWork, func() error {
		if serial > 0 && l.version(node) < serial {
			return fmt.Errorf("%s lacks version %d of the access file", node, serial)
		}
		return nil
	})
}

func (l *life) addClient(args []string) {
	k := l.keyOf(args[0])
	l.initClient(k.machine, k.client)
	l.approve()
	l.giveClusterFile(k.machine)
	if k.readsAll { // so that a later refusal means something
		l.await(commandsWork, func() error { return l.read(k.machine, l.in(active)[0], 0).err })
	}
}

// revoke leaves the client's object grants to the doctors' advice, if they are consulted.
func (l *life) revoke(args []string) {
	l.approve()
	if l.complete() {
		return
	}
	for _, node := range l.running() {
		l.awaitVersion(node, l.serial)
		l.run(node, "tae-node client revoke "+args[0]+" --ensure --dir node")
	}
}

// grantObject is done by other operators than those who approve the access file.
func (l *life) grantObject(args []string) {
	const page, heading = "operations/clients.md", "## Approve one decryption"
	client, word := args[0], args[1]
	identity := objectIdentity.FindStringSubmatch(l.run("shop", l.page(page, heading, "inspect", "record.tae", objectFile(word, 0))))
	if identity == nil {
		l.require(commandsWork, errors.New("inspect prints no identity"))
	}
	granters := l.founders()
	for _, node := range granters[len(granters)-l.threshold:] {
		l.insist(commandsWork, node, l.page(page, heading, "client grant", "support", client, "orders", nameOf(word), "OBJECT_ID", identity[1]))
	}
	l.await(commandsWork, func() error { return l.read(l.keyOf(client).machine, word, 0).err })
}

func (m *model) thresholdFlag() string { return fmt.Sprint("--threshold ", m.threshold) }

func (l *life) create(args []string) {
	word, terms := args[0], l.thresholdFlag()
	if l.keysets[word].tae3 {
		terms += " --suite tae3 --modes sealed,layered"
	}
	if l.following {
		l.createBySome(word, terms)
	} else {
		l.runAll(l.nodes, l.page("install-by-hand.md", "## 5. Create a keyset", "keyset create", "orders", word, "--threshold 2", terms))
	}
	l.write(args)
}

func (l *life) signUp(args []string) {
	l.createKeyset(nameOf(args[0]))
	l.checkMonitor()
	l.write(args)
	l.noteID(args[0])
}

// inventoryOf returns the name of the inventory that covers a keyset, and of its store.
func inventoryOf(word string) string {
	if isTenant(word) {
		return "tenant"
	}
	return "orders"
}

func objectFile(word string, object int) string {
	return fmt.Sprintf("../shop/%s/%s.%d.tae", inventoryOf(word), word, object)
}

// write stores the keyset's last object.
func (l *life) write(args []string) {
	word := args[0]
	object := l.keysets[word].objects - 1
	l.insist(commandsWork, "shop", fmt.Sprintf("mkdir -p %s; echo %s | tae-client encrypt --keyset %s -o %s",
		inventoryOf(word), plaintext(word, object), nameOf(word), objectFile(word, object)))
}

func readCommand(word string, object int) string {
	return fmt.Sprintf("tae-client decrypt --keyset %s %s", nameOf(word), objectFile(word, object))
}

func (l *life) read(machine, word string, object int) *job {
	return l.try(machine, readCommand(word, object))
}

// list saves the file of tenants to erase.
func (l *life) list(machine string, words ...string) {
	var text string
	for _, word := range words {
		text += nameOf(word) + "\n"
	}
	l.Save(machine, "week-12.txt", text)
}

func (l *life) order(args []string) {
	word := args[0]
	l.app.leave(nameOf(word))
	nodes := l.present(word)
	if l.keysets[word].state == erased {
		nodes = without(nodes, l.follower(word))
	}
	l.require(commandsWork, l.giveOrder(word, nodes...))
	l.ordered[word] = time.Now()
}

func (l *life) disable(args []string) {
	l.order(args)
	l.awaitRefusal(args[0], "shop")
}

// giveOrder brings a keyset into the model's state on some nodes.
func (l *life) giveOrder(word string, nodes ...string) error {
	switch l.keysets[word].state {
	case disabled:
		return failures(l.together(nodes, "tae-node keyset disable "+nameOf(word)+" --dir node"))
	case awaitsDeletion:
		return l.erase(word, nodes, "--after 30d --unused-for 0")
	case erased:
		return l.erase(word, nodes, "--after 2s --unused-for 0")
	}
	return failures(l.together(nodes, "tae-node keyset enable "+nameOf(word)+" --dir node"))
}

// repeatAll takes, by node, the keysets whose last order its operator has missed.
func (l *life) repeatAll(due map[string][]string) {
	for _, node := range slices.Sorted(maps.Keys(due)) {
		for _, word := range due[node] {
			l.require(commandsWork, l.repeatOrders(word, node))
		}
	}
}

// repeatOrders does on a node what its operator has missed. A later order neither ends nor shortens a
// wait, so a cancellation comes first.
func (l *life) repeatOrders(word, node string) error {
	if k := l.keysets[word]; k.cancelled && (k.state == disabled || k.state == erased) {
		_ = l.erase(word, []string{node}, "--cancel") // the node may have deleted the keyset since
	}
	return l.giveOrder(word, node)
}

// cancellationHold matches the advice for an epoch that a cancelled deletion has held. A new member copies that hold
// as its operator's cancellation.
var cancellationHold = regexp.MustCompile(`^keyset tenant-(\w+): epoch \d+ stays held \((?:the keyset's deletion was cancelled|cancelled or reopened by the operator|on another member)\)` +
	".* each operator schedules it again with `([^`]*)`")

// endCancellationHolds follows a command's advice for the epochs that a cancelled deletion has held. The doctors
// give that advice too, but not for a disabled keyset, and the operators do not consult them while a node is down.
func (l *life) endCancellationHolds(node string, j *job) {
	if j.exitCode != exit.Partial {
		return
	}
	for _, line := range j.failedKeysets() {
		match := cancellationHold.FindStringSubmatch(line)
		if match != nil && slices.Contains(l.unerased(), match[1]) && l.keysets[match[1]].cancelled {
			l.Logf("following the advice of keyset destroy on %s: %s", node, match[2])
			l.run(node, match[2]+" --dir node")
		}
	}
}

// cancel also enables the keyset where the command advises that. A new member has disabled it by itself.
func (l *life) cancel(args []string) {
	word := args[0]
	nodes := l.present(word)
	for i, j := range l.deleteOn(word, nodes, "--cancel") {
		l.require(commandsWork, j.err)
		if strings.Contains(string(j.stderr), "run `tae-node keyset enable NAME`") {
			l.require(commandsWork, l.giveOrder(word, nodes[i]))
		}
	}
}

// staysCancelled matches the advice for a listed keyset whose deletion the operator has cancelled before.
var staysCancelled = regexp.MustCompile("its deletion stays cancelled; .* run `([^`]*)`")

func (l *life) erase(word string, nodes []string, flags string) error {
	jobs := l.deleteOn(word, nodes, flags)
	for i, j := range jobs {
		if match := staysCancelled.FindSubmatch(j.stderr); match != nil && j.exitCode == exit.Partial {
			l.Logf("following the advice of keyset delete on %s: %s", nodes[i], match[1])
			jobs[i] = l.try(nodes[i], string(match[1])+" --dir node")
		}
	}
	return failures(jobs)
}

func (l *life) deleteOn(word string, nodes []string, flags string) []*job {
	for _, node := range nodes {
		l.list(node, word)
	}
	return l.together(nodes, l.page("tenants.md", "## Erase tenants", "keyset delete", "--after 30d", flags))
}

var inventoryFile = regexp.MustCompile(`--stores \S+`)

// pass runs a rotator's command with each inventory that has a keyset.
func (l *life) pass(command string) {
	l.app.forget()
	for _, pattern := range []string{"orders*", "tenant-*"} {
		name := strings.TrimRight(pattern, "-*")
		if !slices.ContainsFunc(l.in(active), func(word string) bool { return inventoryOf(word) == name }) {
			continue
		}
		l.Save("rotator", name+".yaml", fmt.Sprintf("version: 1\nkeyset: %s\nstores: [{name: files, path: ../shop/%s, writers: [shop]}]\ntransient: [%s]\n", pattern, name, appClient))
		l.await(commandsWork, func() error {
			j := l.try("rotator", inventoryFile.ReplaceAllString(command, "--stores "+name+".yaml"))
			if j.failedOnly(l.undecidable()...) {
				return nil // no such pass permits a destruction
			}
			return j.err
		})
	}
}

// undecidable returns what a pass says of the keysets of which it cannot tell whether they are disabled.
func (m *model) undecidable() (texts []string) {
	for _, word := range m.suspended() {
		if m.lacksQuorum(word) {
			texts = append(texts, nameOf(word)+": quorum unavailable: it is disabled on some members")
		}
	}
	return texts
}

const rotationPage, rotationHeading = "rotation.md", "## Rotate once by hand"

func (l *life) routinePass([]string) {
	l.pass(l.page(rotationPage, rotationHeading, "rotate --stores"))
}

// rotateAll gives every keyset a new epoch, and orders the destruction of the others.
func (l *life) rotateAll([]string) {
	l.newEpochs("'*'")
	l.routinePass(nil)
	order := l.page(rotationPage, rotationHeading, "keyset destroy", "orders", "'*'", "--epoch 1", "--before 999")
	if l.longWaits {
		l.destroy(without(l.holders(), l.retired.follower), order)
		return
	}
	follower := l.follower()
	l.destroy(without(l.holders(), follower), strings.Replace(order, "30d", "2s", 1))
	l.awaitFollower(follower)
}

// holders returns the nodes that are members of some keyset. The added node's operator looks that up.
func (l *life) holders() []string {
	if l.added != "" && l.lacksKeys(l.added) {
		return l.founders()
	}
	return l.nodes
}

func (l *life) lacksKeys(node string) bool {
	status, err := l.status(node)
	l.require(commandsWork, err)
	return !slices.ContainsFunc(status.Keysets, admin.Held)
}

// newEpochs returns once every member serves a new epoch of the keysets that match a quoted pattern.
func (l *life) newEpochs(pattern string) {
	proposer := l.founders()[0]
	var proposed []admin.KeysetInfo
	out := l.run(proposer, l.page(rotationPage, rotationHeading, "keyset rotate", "orders", pattern+" --json"))
	l.require(commandsWork, json.Unmarshal([]byte(out), &proposed))
	accept := l.page(rotationPage, rotationHeading, "keyset accept", "orders", pattern, "--threshold 2 --members n1,n2,n3,n4", "--yes")
	l.await(commandsWork, func() error {
		var pending []string
		err := l.everyEpoch(l.nodes, func(node string, k admin.KeysetInfo) error {
			needed := !l.following || slices.Contains(l.founders()[1:l.threshold], node) || k.NotAutomatic != ""
			if admin.Pending(k) && needed {
				pending = append(pending, node)
			}
			superseded := func(next admin.KeysetInfo) bool { return next.ID == k.ID && next.Epoch > k.Epoch }
			if k.Kind == keystate.Starting || k.Kind == keystate.Active && slices.ContainsFunc(proposed, superseded) {
				return errors.New("the new epoch is not active")
			}
			return nil
		})
		l.together(slices.Compact(pending), accept)
		return err
	})
}

// destroy schedules destructions, and waits for the end of the short ones. The command may skip a disabled keyset.
func (l *life) destroy(nodes []string, command string) {
	skipped := func(j *job) bool { return len(l.in(disabled)) > 0 && j.failedOnly("the keyset is disabled") }
	l.await(commandsWork, func() error {
		jobs := l.together(nodes, command)
		for i, j := range jobs {
			l.endCancellationHolds(nodes[i], j)
			l.heedLostRecords(j)
		}
		return failures(slices.DeleteFunc(jobs, skipped))
	})
	l.await(commandsWork, func() error {
		return l.everyEpoch(nodes, func(_ string, k admin.KeysetInfo) error {
			if d := k.Destruction; d != nil && d.State == admin.DestructionScheduled && d.WaitSeconds < patience.Seconds() {
				return errors.New("its destruction has not ended")
			}
			return nil
		})
	})
}
