package dise

import (
	"crypto/subtle"
	"fmt"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/crypto/labelhash"
)

const labelValue = "tae-bench/v1/dise/value"

// A Client knows what a client of the schemes knows: the public shares of DiSE2. It is
// immutable and safe for concurrent use.
type Client struct {
	p      dprf.Params
	public [][dprf.ElementSize]byte // by node
}

// NewClient takes the seed of the keys only for the public shares.
func NewClient(seed *[32]byte, p dprf.Params) (*Client, error) {
	c := &Client{p: p, public: make([][dprf.ElementSize]byte, p.N+1)}
	for node := 1; node <= p.N; node++ {
		s, err := ddhShare(seed, p, node)
		if err != nil {
			return nil, err
		}
		c.public[node] = s.PublicShare()
	}
	return c, nil
}

// Finish makes objects or messages of the answers of the batch's quorum, given by node.
// Under DiSE2 every value is verified.
func (c *Client) Finish(b *Batch, answers map[int][]byte) ([][]byte, error) {
	size, err := answerSize(b.scheme)
	if err != nil {
		return nil, err
	}
	for _, node := range b.quorum.Nodes() {
		if len(answers[node]) != size*len(b.items) {
			return nil, fmt.Errorf("dise: node %d refused or answered %d bytes for %d items", node, len(answers[node]), len(b.items))
		}
	}
	if b.scheme == DiSE1 {
		return b.finish(sumMasks(b, answers))
	}
	keys, err := c.values(b, answers)
	if err != nil {
		return nil, err
	}
	return b.finish(keys)
}

func sumMasks(b *Batch, answers map[int][]byte) [][32]byte {
	keys := make([][32]byte, len(b.items))
	for _, node := range b.quorum.Nodes() {
		for i := range keys {
			subtle.XORBytes(keys[i][:], keys[i][:], answers[node][i*dprf.MaskSize:])
		}
	}
	return keys
}

func (c *Client) values(b *Batch, answers map[int][]byte) ([][32]byte, error) {
	combiner := dprf.NewCombiner(c.p, b.quorum)
	keys := make([][32]byte, len(b.items))
	nodes := b.quorum.Nodes()
	list := make([]*ristretto255.Element, len(nodes))
	for i := range b.items {
		in := dprf.NewInputs([][32]byte{inputOf(&b.items[i].j, &b.items[i].alpha)})
		for k, node := range nodes {
			a := answers[node][i*provenSize:][:provenSize]
			st := statement(node, c.public[node], in, [][dprf.ElementSize]byte{[dprf.ElementSize]byte(a)})
			values, ok := st.Verify(a[dprf.ElementSize:])
			if !ok {
				return nil, fmt.Errorf("%w: the proof of node %d for item %d", ErrOpen, node, i)
			}
			list[k] = values[0]
		}
		keys[i] = labelhash.New(labelValue).Fixed(combiner.Combine(list).Encode(nil)).Sum()
	}
	return keys, nil
}
