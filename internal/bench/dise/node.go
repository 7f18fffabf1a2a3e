package dise

import (
	"fmt"

	"github.com/tae/tae/dprf"
)

// A Node answers requests of both schemes. It is immutable and safe for concurrent use.
type Node struct {
	node  int
	share *dprf.Share // DiSE1; nil where the keyset would have too many keys
	ddh   *dprf.DDHShare
}

// NewNode deals a node its keys from a seed that all processes of a benchmark share.
func NewNode(seed *[32]byte, p dprf.Params, node int) (*Node, error) {
	if err := p.ValidateThreshold(false); err != nil {
		return nil, err
	}
	n := &Node{node: node}
	var err error
	if p.Validate(false) == nil {
		if n.share, err = replicatedShare(seed, p, node); err != nil {
			return nil, err
		}
	}
	n.ddh, err = ddhShare(seed, p, node)
	return n, err
}

// Handle answers a request of the client with the given key; an empty answer is a refusal.
func (n *Node) Handle(caller [32]byte, req []byte) []byte {
	r, err := parseRequest(req, caller)
	if err != nil || !r.quorum.Has(n.node) {
		return nil
	}
	switch r.scheme {
	case DiSE1:
		return n.masks(&r)
	case DiSE2:
		return n.proven(&r)
	}
	return nil
}

// masks is the product's answer without tags.
func (n *Node) masks(r *request) []byte {
	if n.share == nil {
		return nil
	}
	owner, err := n.share.Layout().Assign(r.quorum)
	if err != nil {
		return nil
	}
	keys := owner.Keys(n.node)
	answer := make([]byte, dprf.MaskSize*len(r.inputs))
	sc := new(dprf.Scratch)
	for _, key := range keys {
		n.share.AddMasks(sc, answer, dprf.MaskSize, r.inputs, key)
	}
	sc.Flush()
	return answer
}

// proven answers every item with a value and a plain proof of equal logarithms.
func (n *Node) proven(r *request) []byte {
	answer := make([]byte, 0, provenSize*len(r.inputs))
	for i := range r.inputs {
		in := dprf.NewInputs(r.inputs[i : i+1])
		st := statement(n.node, n.ddh.PublicShare(), in, n.ddh.Evaluate(in))
		proof := n.ddh.Prove(st)
		answer = append(append(answer, st.Values[0][:]...), proof[:]...)
	}
	return answer
}

const provenSize = dprf.ElementSize + dprf.ProofSize

// statement is a proof's statement on one item.
func statement(node int, public [dprf.ElementSize]byte, in *dprf.Inputs, values [][dprf.ElementSize]byte) *dprf.Statement {
	return &dprf.Statement{Suite: byte(DiSE2), Node: uint8(node), Public: public, Positions: []uint16{0}, Inputs: in, Values: values}
}

func answerSize(s Scheme) (int, error) {
	switch s {
	case DiSE1:
		return dprf.MaskSize, nil
	case DiSE2:
		return provenSize, nil
	}
	return 0, fmt.Errorf("dise: unknown scheme %d", s)
}
