// Package proofs tests that the servers of package protocol behave like the node in Node.v.
package proofs

import (
	"bytes"
	"crypto/subtle"
	"encoding/binary"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/protocol"
)

// The servers give the model's response to each call of Calls.v.
func TestReplay(t *testing.T) {
	type place struct {
		keyset
		node, active int
	}
	type outcome struct {
		suite               protocol.Suite
		operation, response string
	}
	servers, outcomes := map[place]*protocol.Server{}, map[outcome]bool{}
	for line := range strings.Lines(string(must(os.ReadFile("testdata/calls.txt")))) {
		row := parse(line).args
		at := place{keysetOf(row[0]), row[1].number(), row[2].number()}
		caller, mayDecrypt := protocol.Caller{Key: protocol.ClientKey(named(row[3].name))}, row[4].name == "true"
		request, response := row[5], row[6]
		if servers[at] == nil {
			servers[at] = at.server(at.node, at.active)
		}
		got := servers[at].WithGate(policy(mayDecrypt)).Handle(caller, at.request(request))
		if !at.agrees(at.node, request.name, response, got) {
			t.Fatalf("the server differs from the model\nmodel: %sserver: %x", line, got)
		}
		outcomes[outcome{at.suite, request.name, response.name}] = true
	}
	if len(outcomes) != 2*3*2 {
		t.Errorf("each suite must serve and refuse each operation, but the calls have only %v", outcomes)
	}
}

// Each rule of the model has a mutant that removes it from the server. TestMutants in package
// netsim requires the replay to fail for each.
func TestEveryRuleHasMutant(t *testing.T) {
	_, rules, _ := strings.Cut(string(must(os.ReadFile("Node.v"))), "Inductive rule :=")
	rules, _, _ = strings.Cut(rules, "Scheme Equality")
	names := regexp.MustCompile(`\| (\w+)`).FindAllStringSubmatch(rules, -1)
	if len(names) == 0 {
		t.Fatal("no rule found in Node.v")
	}
	for _, name := range names {
		pattern := "node" + strings.ToLower(regexp.MustCompile(`[A-Z]`).ReplaceAllString(name[1], "-$0")) + "*.mutant"
		files := must(filepath.Glob(filepath.Join("..", "testdata", "mutants", pattern)))
		if len(files) == 0 {
			t.Errorf("rule %s needs a file testdata/mutants/%s", name[1], pattern)
		}
		for _, file := range files {
			if !bytes.HasPrefix(must(os.ReadFile(file)), []byte("test: ./proofs TestReplay\n")) {
				t.Errorf("%s must name TestReplay as its test", file)
			}
		}
	}
}

// The functions below turn the values of Node.v and Calls.v into the bytes of the specification.

type input struct {
	epoch    int
	identity []byte
	slot     int
}

type tag struct {
	mode     protocol.Mode
	epoch    int
	identity []byte
}

var (
	suites = map[string]protocol.Suite{"TAE1": protocol.SuiteTAE1, "TAE3": protocol.SuiteTAE3}
	modes  = map[string]protocol.Mode{"Sealed": protocol.ModeSealed, "Layered": protocol.ModeLayered, "Lattice": protocol.ModeLattice, "Recrypt": protocol.ModeRecrypt}
)

func keysetOf(e expression) keyset {
	return keyset{suites[e.args[0].name], e.args[1].number(), e.args[2].number(), e.args[3].number()}
}

func (k keyset) input(e expression) input {
	return input{e.args[0].number(), k.identity(e.args[1]), e.args[2].number()}
}

func (k keyset) tag(e expression) tag {
	return tag{modes[e.args[0].name], e.args[1].number(), k.identity(e.args[2])}
}

// openings returns u8 n | c_1 .. c_n.
func openings(secrets expression) []byte {
	b := []byte{byte(len(secrets.args))}
	for i, s := range secrets.args {
		b = append(b, hash("open", []byte{byte(i + 1)}, named(s.name))...)
	}
	return b
}

func (k keyset) identity(e expression) []byte {
	a, suite := e.args, []byte{byte(k.suite)}
	switch e.name {
	case "Bytes":
		return named(a[0].name)
	case "Fresh":
		session := hash("session", keysetID, suite, named(a[0].name), hash("openings", openings(a[1])))
		return hash("enc", session, named(a[2].name))
	case "Moved":
		return hash("moved", keysetID, suite, k.identity(a[0]), u16(a[1].number()), k.identity(a[2]))
	case "Relayered":
		return hash("rot-id", keysetID, suite, u16(a[0].number()), k.identity(a[1]), named(a[2].name))
	case "SlotHash":
		return hash("slot3", k.identity(a[0]), []byte{byte(a[1].number())})
	}
	panic("unknown identity " + e.name)
}

// proof returns the tags or the signature of an item in a request of the mode.
func (k keyset) proof(mode protocol.Mode, e expression) (b []byte) {
	t := k.tag(e.args[0])
	junk, hasJunk := e.args[1].option()
	if k.suite == protocol.SuiteTAE1 {
		for key := range k.holders() {
			b = append(b, t.underKey(key)...)
			if hasJunk && junk.number() == key {
				b[len(b)-1] ^= 1
			}
		}
		return b
	}
	if mode == protocol.ModeSealed {
		b = slices.Concat(u16(0), u16(1)) // index and count
	}
	if hasJunk {
		return append(b, k.signature(1, t)...)
	}
	return append(b, k.signature(0, t)...)
}

// target names all nodes as the quorum. In TAE1 it asks for detail.
func (k keyset) target(op protocol.Op, mode protocol.Mode, epoch expression) []byte {
	var flags byte
	if k.suite == protocol.SuiteTAE1 {
		flags = 1
	}
	b := slices.Concat([]byte{1, byte(op), byte(k.suite), byte(mode), flags}, keysetID, u16(epoch.number()), u16(1))
	b = append(binary.BigEndian.AppendUint32(b, k.generation()), byte(k.n))
	for node := 1; node <= k.n; node++ {
		b = append(b, byte(node))
	}
	return b
}

func (k keyset) request(e expression) []byte {
	a, oneItem := e.args, u16(1)
	switch e.name {
	case "SendEncrypt":
		return slices.Concat(k.target(protocol.OpEncrypt, modes[a[0].name], a[1]), openings(a[2]), named(a[3].name), oneItem, named(a[4].name))
	case "SendDecrypt":
		mode := modes[a[0].name]
		return slices.Concat(k.target(protocol.OpDecrypt, mode, a[1]), oneItem, k.identity(a[2]), k.proof(mode, a[3]))
	case "SendRotate":
		mode, item := k.rotationItem(a[2], a[3])
		return slices.Concat(k.target(protocol.OpRotate, mode, a[0]), u16(a[1].number()), u16(1), oneItem, item)
	}
	panic("unknown request " + e.name)
}

func (k keyset) rotationItem(item, tags expression) (protocol.Mode, []byte) {
	x := k.identity(item.args[0])
	if item.name == "LayeredItem" {
		return protocol.ModeLayered, slices.Concat(x, k.proof(protocol.ModeLayered, tags), named(item.args[1].name))
	}
	source := make([]byte, 1+2+32)
	if pair, moved := item.args[1].option(); moved {
		source = slices.Concat([]byte{1}, u16(pair.args[0].number()), k.identity(pair.args[1]))
	}
	return protocol.ModeSealed, slices.Concat(x, source, k.proof(protocol.ModeSealed, tags))
}

// agrees reports whether a node's response is that of the model.
func (k keyset) agrees(node int, operation string, model expression, got []byte) bool {
	hasItemCode := operation == "SendDecrypt" || operation == "SendRotate" && k.suite == protocol.SuiteTAE1
	if model.name == "Refused" {
		itemRefused := hasItemCode && got[2] == byte(protocol.CodeBadProof) && len(bytes.Trim(got[3:], "\x00")) == 0
		return got[1] != byte(protocol.CodeOK) || itemRefused
	}
	want := []byte{1, byte(protocol.CodeOK)}
	if hasItemCode {
		want = append(want, byte(protocol.CodeOK))
	}
	terms := model.args[0].args
	issued, hasTag := model.args[1].option()
	if k.suite == protocol.SuiteTAE1 {
		var tags []byte
		for _, key := range k.heldKeys(node) {
			for _, term := range terms {
				want = append(want, k.value1(key, term)...)
			}
			if hasTag {
				tags = append(tags, k.tag(issued).underKey(key)...)
			}
		}
		return bytes.Equal(got, append(want, tags...))
	}
	for _, term := range terms {
		want = append(want, k.value3(node, term)...)
	}
	if !hasTag {
		return bytes.Equal(got, want)
	}
	// The proof is randomized and the node's signature covers it, so only their lengths are compared.
	proofSize, partial := 64, k.signature(node, k.tag(issued))
	if operation == "SendRotate" {
		proofSize = 96
	}
	rest, ok := bytes.CutPrefix(got, want)
	return ok && len(rest) == proofSize+len(partial)+64 && bytes.HasPrefix(rest[proofSize:], partial)
}

func (k keyset) value1(key int, term expression) []byte {
	value := k.input(term.args[0]).maskOfKey(key)
	if term.name == "Difference" {
		subtle.XORBytes(value, value, k.input(term.args[1]).maskOfKey(key))
	}
	return value
}

func (k keyset) value3(node int, term expression) []byte {
	value := k.element(node, k.input(term.args[0]))
	if term.name == "Difference" {
		value.Subtract(k.element(node, k.input(term.args[1])), value)
	}
	return value.Encode(nil)
}
