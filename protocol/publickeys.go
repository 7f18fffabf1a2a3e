package protocol

import (
	"errors"
	"fmt"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/dprf/ristretto"
	"github.com/tae/tae/sig/bls"
)

// publicKeys are the keys that verify the answers of the nodes in a TAE3 epoch.
type publicKeys struct {
	proven [][dprf.ElementSize]byte // for each node, the public share that its proofs refer to
	sig    *bls.PublicKey
	// sharing is the digest of the certificate of a reshare, and empty before the first one.
	sharing []byte
}

var errPolynomial = errors.New("protocol: the certificate's public polynomials are not valid group elements")

// Prepare computes what every operation under the certificate needs: the layout of the
// keys for TAE1, the verification keys for TAE3. Call it once, before goroutines share
// the certificate.
func (c *Certificate) Prepare() error {
	if c.layout != nil || c.public != nil {
		return nil
	}
	if c.Suite == SuiteTAE1 {
		c.layout = c.Terms.Layout()
		return nil
	}
	poly := make([]*ristretto255.Element, len(c.KeyPoly))
	for i := range poly {
		var err error
		if poly[i], err = dprf.ParseElement(c.KeyPoly[i][:]); err != nil {
			return errPolynomial
		}
	}
	if len(poly) != c.T || len(c.SigPoly) != c.T {
		return errPolynomial
	}
	// If the public key were the identity, the secret key would be zero. If the highest
	// coefficient were, fewer than t shares would be enough.
	for _, i := range []int{0, c.T - 1} {
		if poly[i].Equal(ristretto255.NewElement()) == 1 {
			return errPolynomial
		}
		if _, err := bls.ParsePublicKey(c.SigPoly[i][:]); err != nil {
			return errPolynomial
		}
	}
	p := &publicKeys{proven: make([][dprf.ElementSize]byte, c.N+1)}
	for node := 1; node <= c.N; node++ {
		p.proven[node] = dprf.ProvenShare(c.Params(), evaluateAt(poly, node))
	}
	for i := range c.SigPoly {
		if err := new(bls.Point).UnmarshalBinary(c.SigPoly[i][:]); err != nil {
			return errPolynomial
		}
	}
	var err error
	if p.sig, err = bls.ParsePublicKey(c.SigPoly[0][:]); err != nil {
		return errPolynomial
	}
	if c.Generation > 1 {
		digest := c.Digest()
		p.sharing = digest[:]
	}
	c.public = p
	return nil
}

// sharing returns what names the nodes' shares in the openings of requests (section 8.1).
// The certificate of a TAE3 epoch must be prepared.
func (c *Certificate) sharing() []byte {
	if c.Suite != SuiteTAE3 {
		return nil
	}
	return c.public.sharing
}

// Layout returns which member holds which keys of TAE1. It is fast after Prepare.
func (c *Certificate) Layout() *dprf.Layout {
	if c.layout != nil {
		return c.layout
	}
	return c.Terms.Layout()
}

// evaluateAt evaluates a public polynomial at the index of a node.
func evaluateAt(poly []*ristretto255.Element, node int) *ristretto255.Element {
	x := new(ristretto.Scalar).SetInt64(int64(node)).(*ristretto.Scalar).Inner()
	v := ristretto255.NewElement()
	for i := len(poly) - 1; i >= 0; i-- {
		v.VarTimeMultiScalarMult([]*ristretto255.Scalar{x}, []*ristretto255.Element{v})
		v.Add(v, poly[i])
	}
	return v
}

// partialKey returns the public share under which a node's partial signatures verify.
func (c *Certificate) partialKey(node int) (*bls.PublicKey, error) {
	x := new(bls.Scalar).SetInt64(int64(node))
	v := new(bls.Point).Null()
	for i := c.T - 1; i >= 0; i-- {
		coefficient := new(bls.Point)
		if err := coefficient.UnmarshalBinary(c.SigPoly[i][:]); err != nil {
			return nil, errPolynomial
		}
		v.Mul(x, v.Clone())
		v.Add(v.Clone(), coefficient)
	}
	b, err := v.MarshalBinary()
	if err != nil {
		return nil, err
	}
	return bls.ParsePublicKey(b)
}

// CheckShares checks that a node's TAE3 shares fit the public polynomials.
func (c *Certificate) CheckShares(share *dprf.DDHShare, key *bls.KeyShare) error {
	if err := c.Prepare(); err != nil {
		return err
	}
	if share.PublicShare() != c.public.proven[share.Node()] {
		return fmt.Errorf("protocol: the share of node %d does not match the certificate's public polynomial", share.Node())
	}
	want, err := c.partialKey(share.Node())
	if err != nil {
		return err
	}
	if want.Bytes() != key.Public() {
		return fmt.Errorf("protocol: the signature share of node %d does not match the certificate's public polynomial", share.Node())
	}
	return nil
}
