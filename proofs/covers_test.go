package proofs

import (
	"bytes"
	"crypto/subtle"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/protocol"
	"github.com/tae/tae/uae/lattice"
	"github.com/tae/tae/uae/recrypt"
)

// The servers give the response of Covers.v to each call of CoverCalls.v.
func TestCoverReplay(t *testing.T) {
	type outcome struct {
		mode                protocol.Mode
		seeds               bool
		operation, response string
	}
	outcomes := map[outcome]bool{}
	for line := range strings.Lines(string(must(os.ReadFile("testdata/covercalls.txt")))) {
		row := parse(line).args
		k, node, active := keysetOf(row[0]), row[1].number(), row[2].number()
		caller, mayDecrypt := protocol.Caller{Key: protocol.ClientKey(named(row[3].name))}, row[4].name == "true"
		mode, seeds := modes[row[5].name], row[6].name == "true"
		tags, request, response := row[7], row[8], row[9]

		server := k.server(node, active).WithGate(policy(mayDecrypt)).WithLedger(lastDecryption)
		encoded := k.ringRequest(mode, request, k.ringProof(tags))
		if seeds {
			encoded[4] |= 4
		}
		got := server.Handle(caller, encoded)
		agrees := refuses(got)
		if response.name == "RingServed" {
			agrees = bytes.Equal(got, k.ringResponse(node, mode, request.name, response))
		}
		if !agrees {
			t.Fatalf("the server differs from the model\nmodel: %sserver: %.200x", line, got)
		}
		outcomes[outcome{mode, seeds, request.name, response.name}] = true
	}
	// With seeds, each operation is refused, and one is served too.
	if len(outcomes) != 2*4*2+2*4+1 {
		t.Errorf("each mode must serve and refuse each operation, but the calls have only %v", outcomes)
	}
}

// A cover has the same mask "dec" in all four modes. So only the tags keep the requests of Node.v
// apart from those of Covers.v, and neither model has the other's tags.
func TestCoverNeedsTagsOfItsMode(t *testing.T) {
	k := keyset{protocol.SuiteTAE1, 4, 2, 2}
	server := k.server(1, 2).WithLedger(lastDecryption)
	cover, epoch := parse("CoverFresh (Bytes 5) 30"), parse("1")
	x := k.cover(cover)
	for _, tagged := range modes {
		tags := k.allTags(tag{tagged, 1, x})
		for _, asked := range modes {
			decrypt, rotate := slices.Concat(x, tags), slices.Concat(x, make([]byte, 1+2+32), tags)
			if asked.Ring() {
				decrypt = append(decrypt, k.opening(cover)...)
			}
			if asked != protocol.ModeSealed {
				rotate = slices.Concat(decrypt, named("r' or w'"))
			}
			for op, rest := range map[protocol.Op][]byte{
				protocol.OpDecrypt: slices.Concat(u16(1), decrypt),
				protocol.OpRotate:  slices.Concat(u16(2), u16(1), u16(1), rotate),
			} {
				refused := refuses(server.Handle(protocol.Caller{}, append(k.target(op, asked, epoch), rest...)))
				if refused != (asked != tagged) {
					t.Errorf("%v in mode %v with tags of mode %v: refused is %t", op, asked, tagged, refused)
				}
			}
		}
	}
}

// The guide's table of checks has each mutant of the proof, in a row with the test that must kill it.
func TestCoverMutantsAreListed(t *testing.T) {
	guide := string(must(os.ReadFile("README.md")))
	files := must(filepath.Glob(filepath.Join("..", "testdata", "mutants", "cover-*.mutant")))
	if listed := regexp.MustCompile("`cover-[a-z-]+`").FindAllString(guide, -1); len(files) == 0 || len(listed) != len(files) {
		t.Errorf("README.md lists %d mutants, but there are %d", len(listed), len(files))
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".mutant")
		test := strings.Fields(string(must(os.ReadFile(file))))[2] // after "test:" and the package
		if !regexp.MustCompile("`" + test + "`.*`" + name + "`").MatchString(guide) {
			t.Errorf("README.md has no row with %s and the mutant %s", test, name)
		}
	}
}

// lastDecryption is a ledger that allows each decryption, and reports that none is left.
func lastDecryption(_ *protocol.Certificate, _ protocol.ClientKey, items []protocol.Identity) ([]int, error) {
	return make([]int, len(items)), nil
}

// refuses reports whether a response refuses the request, or its only item without any value.
func refuses(response []byte) bool {
	return response[1] != byte(protocol.CodeOK) ||
		response[2] == byte(protocol.CodeBadProof) && len(bytes.Trim(response[3:], "\x00")) == 0
}

// The functions below turn the values of Covers.v and CoverCalls.v into the bytes of the specification.

func (k keyset) cover(e expression) []byte {
	a, suite := e.args, []byte{byte(k.suite)}
	switch e.name {
	case "Raw":
		return named(a[0].name)
	case "CoverFresh":
		return hash("cover-fresh", keysetID, suite, k.identity(a[0]), named(a[1].name))
	case "Cover":
		return hash("cover", keysetID, suite, k.identity(a[0]), u16(a[1].number()), k.cover(a[2]), named(a[3].name))
	}
	panic("unknown cover " + e.name)
}

func (k keyset) opening(cover expression) []byte {
	a := cover.args
	if cover.name == "CoverFresh" {
		return slices.Concat(k.identity(a[0]), named(a[1].name), make([]byte, 1+2+32))
	}
	return slices.Concat(k.identity(a[0]), named(a[3].name), []byte{1}, u16(a[1].number()), k.cover(a[2]))
}

func (k keyset) place(e expression) input {
	return input{epoch: e.args[0].number(), identity: k.cover(e.args[1])}
}

func (k keyset) ringTag(e expression) tag {
	at := k.place(e.args[1])
	return tag{modes[e.args[0].name], at.epoch, at.identity}
}

func (k keyset) allTags(t tag) (b []byte) {
	for key := range k.holders() {
		b = append(b, t.underKey(key)...)
	}
	return b
}

func (k keyset) ringProof(e expression) []byte {
	if e.name == "NoTags" {
		return nil
	}
	b := k.allTags(k.ringTag(e.args[0]))
	if junk, ok := e.args[1].option(); ok {
		b[16*junk.number()] ^= 1
	}
	return b
}

func (k keyset) ringRequest(mode protocol.Mode, e expression, tags []byte) []byte {
	a, oneItem := e.args, u16(1)
	switch e.name {
	case "RingEncrypt":
		return slices.Concat(k.target(protocol.OpEncrypt, mode, a[0]), openings(a[1]), named(a[2].name), oneItem, named(a[3].name), named(a[4].name))
	case "RingOpen":
		return slices.Concat(k.target(protocol.OpOpen, mode, a[0]), oneItem, k.cover(a[1]), tags)
	case "RingDecrypt":
		return slices.Concat(k.target(protocol.OpDecrypt, mode, a[0]), oneItem, k.cover(a[1]), tags, k.opening(a[2]))
	case "RingRotate":
		return slices.Concat(k.target(protocol.OpRotate, mode, a[0]), u16(a[1].number()), u16(1), oneItem, k.cover(a[2]), tags, k.opening(a[3]), named(a[4].name))
	}
	panic("unknown request " + e.name)
}

// The purposes of section 4.2 that only the ring modes have.
const purposeRot, purposeRing = 3, 4

func (in input) valueOfKey(key, purpose, slot int) []byte {
	raw := replicatedKey(in.epoch, key)
	return append(cbcMAC(raw, "mask", purpose, slot, 0, in.identity), cbcMAC(raw, "mask", purpose, slot, 1, in.identity)...)
}

// ringResponse returns a node's response in detail to a request that the model serves.
func (k keyset) ringResponse(node int, mode protocol.Mode, operation string, served expression) []byte {
	b := []byte{1, byte(protocol.CodeOK)}
	if operation != "RingEncrypt" {
		b = append(b, byte(protocol.CodeOK))
	}
	if operation == "RingDecrypt" && mode == protocol.ModeLattice {
		b = append(b, u16(0)...) // the decryptions that are left
	}
	var tags []byte
	for _, key := range k.heldKeys(node) {
		mask, element := k.ringValue(mode, key, served.args[0])
		b = append(b, mask...)
		if at, ok := served.args[1].option(); ok {
			for slot := range 4 {
				b = append(b, k.place(at).valueOfKey(key, purposeRot, slot)...)
			}
		}
		b = append(b, element...)
		if issued, ok := served.args[2].option(); ok {
			tags = append(tags, k.ringTag(issued).underKey(key)...)
		}
	}
	return append(b, tags...)
}

// A bodyKey is the code's own group of body keys, with G. The vectors check those.
type bodyKey interface {
	AddSeed(seed *[32]byte)
	SubSeed(seed *[32]byte)
	Append(b []byte) []byte
}

// ringValue returns one key's share of a term: the mask "dec" and the encoded element, or its seed.
func (k keyset) ringValue(mode protocol.Mode, key int, term expression) (mask, element []byte) {
	if term.name == "NoValue" {
		return nil, nil
	}
	var sum bodyKey = recrypt.NewElement()
	if mode == protocol.ModeLattice {
		sum = lattice.Shared().NewElement()
	}
	at := k.place(term.args[len(term.args)-1])
	mask = at.maskOfKey(key)
	seed := at.valueOfKey(key, purposeRing, 0)
	if term.name == "SeedsAt" {
		return mask, seed
	}
	sum.AddSeed((*[32]byte)(seed))
	if term.name == "DifferenceOf" {
		old := k.place(term.args[0])
		subtle.XORBytes(mask, mask, old.maskOfKey(key))
		sum.SubSeed((*[32]byte)(old.valueOfKey(key, purposeRing, 0)))
	}
	return mask, sum.Append(nil)
}
