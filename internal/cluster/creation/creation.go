// Package creation defines the request by which a client has the nodes create a keyset
// (docs/spec/tenants.md). The request has only a name: each node takes the terms from its own policy.
package creation

import (
	"fmt"
	"slices"

	"github.com/tae/tae/internal/wireop"
	"github.com/tae/tae/protocol"
)

// Op asks a node for one Step.
const Op protocol.Op = wireop.Create

const wireVersion = 1

// A Step is one of the two rounds of a creation.
type Step uint8

const (
	// Consent lets the node join one attempt at a keyset of this name. It goes to every node.
	Consent Step = 1
	// Propose starts that attempt. It goes to the first member, after all have consented.
	Propose Step = 2
)

func (s Step) String() string {
	if s == Propose {
		return "propose"
	}
	return "consent"
}

// The refusals that only this operation gives. The wire protocol has no codes of its own for them.
const (
	CodeDeleted = protocol.CodeUnknownKeyset // a deleted keyset had the name
	CodeMax     = protocol.CodeSpent         // the policy's max is reached
)

// Request returns the request.
func Request(step Step, name string) []byte {
	return append([]byte{wireVersion, byte(Op), byte(step)}, name...)
}

// ParseRequest reads a request without its version and operation.
func ParseRequest(body []byte) (step Step, name string, ok bool) {
	if len(body) == 0 {
		return 0, "", false
	}
	step, name = Step(body[0]), string(body[1:])
	if step != Consent && step != Propose || protocol.CheckName(name) != nil {
		return 0, "", false
	}
	return step, name, true
}

// Terms are what a node's operator has fixed for a new keyset.
type Terms struct {
	Suite   protocol.Suite
	T       uint8
	Modes   protocol.Modes
	Layers  uint8
	Members [][32]byte // in the order of the cluster file; the first proposes
}

// TermsOf returns the part of a proposal's terms that the nodes must have in common.
func TermsOf(t *protocol.Terms) Terms {
	return Terms{Suite: t.Suite, T: uint8(t.T), Modes: t.Modes, Layers: t.Layers, Members: t.Members}
}

// Equal reports whether two nodes would join the same proposal.
func (t Terms) Equal(other Terms) bool { return slices.Equal(t.Response(), other.Response()) }

func (t Terms) String() string {
	return fmt.Sprintf("suite %v, threshold %d of %d, modes %v, layers %d", t.Suite, t.T, len(t.Members), t.Modes.List(), t.Layers)
}

// Response returns the successful response to either step.
func (t Terms) Response() []byte {
	b := []byte{wireVersion, byte(protocol.CodeOK), byte(t.Suite), t.T, byte(t.Modes), t.Layers}
	for _, key := range t.Members {
		b = append(b, key[:]...)
	}
	return b
}

// ParseResponse reads a response. An error is the node's refusal, or matches protocol.ErrAnswer.
func ParseResponse(response []byte) (Terms, error) {
	const head, keySize, maxMembers = 4, 32, 64
	body, err := protocol.OpenAnswer(response)
	if err != nil {
		return Terms{}, err
	}
	if size := len(body) - head; size < keySize || size > maxMembers*keySize || size%keySize != 0 {
		return Terms{}, fmt.Errorf("%w: terms of a keyset", protocol.ErrAnswer)
	}
	t := Terms{Suite: protocol.Suite(body[0]), T: body[1], Modes: protocol.Modes(body[2]), Layers: body[3]}
	for key := range slices.Chunk(body[head:], keySize) {
		t.Members = append(t.Members, [32]byte(key))
	}
	return t, nil
}
