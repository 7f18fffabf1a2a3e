package dise

import (
	"crypto/sha512"
	"encoding/binary"
	"fmt"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/dprf/ristretto"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/secret"
)

const (
	labelKey         = "tae-bench/v1/dise/key"
	labelCoefficient = "tae-bench/v1/dise/coefficient"
)

// coefficients are the polynomial that a dealer would have chosen; all of them come from
// one seed, so that the processes of a benchmark need to share nothing else.
func coefficients(seed *[32]byte, t int) []*ristretto255.Scalar {
	list := make([]*ristretto255.Scalar, t)
	for i := range list {
		b := labelhash.Prefix(nil, labelCoefficient)
		sum := sha512.Sum512(binary.BigEndian.AppendUint32(append(b, seed[:]...), uint32(i)))
		list[i] = ristretto255.NewScalar().FromUniformBytes(sum[:])
	}
	return list
}

func shareAt(poly []*ristretto255.Scalar, node int) *ristretto255.Scalar {
	x := new(ristretto.Scalar).SetInt64(int64(node)).(*ristretto.Scalar).Inner()
	v := ristretto255.NewScalar()
	for i := len(poly) - 1; i >= 0; i-- {
		v.Multiply(v, x)
		v.Add(v, poly[i])
	}
	return v
}

// replicatedShare deals the keys of DiSE1 that a node holds.
func replicatedShare(seed *[32]byte, p dprf.Params, node int) (*dprf.Share, error) {
	layout, err := dprf.NewLayout(p)
	if err != nil {
		return nil, err
	}
	var keys []secret.Bytes
	for _, key := range layout.HeldBy(node) {
		k := labelhash.New(labelKey).Fixed(seed[:]).Uint32(uint32(key)).Sum()
		keys = append(keys, secret.Copy(k[:]))
	}
	return dprf.NewShare(layout, node, keys)
}

func ddhShare(seed *[32]byte, p dprf.Params, node int) (*dprf.DDHShare, error) {
	s, err := dprf.NewDDHShare(p, node, secret.New(shareAt(coefficients(seed, p.T), node).Encode(nil)))
	if err != nil {
		return nil, fmt.Errorf("dise: node %d: %w", node, err)
	}
	return s, nil
}
