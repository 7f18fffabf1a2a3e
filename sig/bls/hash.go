//go:build !transparent

package bls

import (
	bls12381 "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fp"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/hash_to_curve"
)

// The constants of RFC 9380, section 8.8.1. The map's curve E' is y² = x³ + Ax + B.
var (
	curveA, curveB = hash_to_curve.G1SSWUIsogenyCurveCoefficients()
	mapZ           = hash_to_curve.G1SSWUIsogenyZ()
	rootOfMinusZ   = *new(fp.Element).Sqrt(new(fp.Element).Neg(&mapZ))
)

// hashUncleared is hash_to_curve of RFC 9380 for many messages, without its last step, which
// clears the cofactor. That step is linear, so a caller can apply it once to a sum of the results.
// The messages must be public, because the time depends on them.
func hashUncleared(messages [][]byte, dst string) ([]bls12381.G1Affine, error) {
	elements := make([]fp.Element, 0, 2*len(messages))
	for _, message := range messages {
		pair, err := fp.Hash(message, []byte(dst), 2)
		if err != nil {
			return nil, err
		}
		elements = append(elements, pair...)
	}
	return mapPairs(elements), nil
}

// mapPairs maps each pair of field elements to the sum of their points. It adds them on E', so
// that the isogeny is evaluated once (section 6.6.3), and the pairs share their inversions.
//
// BatchInvert returns zero for zero. A pair that has such a denominator is left to the library.
func mapPairs(elements []fp.Element) []bls12381.G1Affine {
	points := make([]bls12381.G1Affine, len(elements))
	denominators := make([]fp.Element, len(elements))
	for i := range elements {
		points[i].X, denominators[i], points[i].Y = mapToFraction(&elements[i])
	}
	for i, inverse := range fp.BatchInvert(denominators) {
		points[i].X.Mul(&points[i].X, &inverse)
	}

	sums := make([]bls12381.G1Affine, len(elements)/2)
	runs := make([]fp.Element, len(sums)) // the denominators of the slopes
	for i := range sums {
		runs[i].Sub(&points[2*i+1].X, &points[2*i].X)
	}
	for i, inverse := range fp.BatchInvert(runs) {
		first, second := 2*i, 2*i+1
		if denominators[first].IsZero() || denominators[second].IsZero() || runs[i].IsZero() {
			sums[i].Add(mapByLibrary(&elements[first]), mapByLibrary(&elements[second]))
			continue
		}
		sums[i] = addByChord(&points[first], &points[second], &inverse)
		hash_to_curve.G1Isogeny(&sums[i].X, &sums[i].Y)
	}
	return sums
}

func mapByLibrary(u *fp.Element) *bls12381.G1Affine {
	p := bls12381.MapToCurve1(u)
	hash_to_curve.G1Isogeny(&p.X, &p.Y)
	return &p
}

// addByChord returns p + q, given 1 / (q.X - p.X). The formula does not depend on the curve's
// coefficients, so it holds on E'.
func addByChord(p, q *bls12381.G1Affine, inverseRun *fp.Element) (sum bls12381.G1Affine) {
	var slope fp.Element
	slope.Sub(&q.Y, &p.Y).Mul(&slope, inverseRun)
	sum.X.Square(&slope).Sub(&sum.X, &p.X).Sub(&sum.X, &q.X)
	sum.Y.Sub(&p.X, &sum.X).Mul(&sum.Y, &slope).Sub(&sum.Y, &p.Y)
	return sum
}

// mapToFraction is the simplified SWU map to E' (section 6.6.2), with x left as the fraction n/d
// as in appendix F.2. In that section's exceptional case, d is zero and the result has no meaning.
func mapToFraction(u *fp.Element) (n, d, y fp.Element) {
	// With w = Zu², the first candidate is x = B(w² + w + 1) / -A(w² + w).
	var w fp.Element
	w.Square(u).Mul(&w, &mapZ)
	d.Square(&w).Add(&d, &w)
	n.SetOne().Add(&n, &d).Mul(&n, &curveB)
	d.Mul(&d, &curveA).Neg(&d)

	// x³ + Ax + B = (n³ + And² + Bd³) / d³
	var d2, d3, top, term fp.Element
	d2.Square(&d)
	d3.Mul(&d2, &d)
	top.Square(&n).Add(&top, term.Mul(&curveA, &d2)).Mul(&top, &n).Add(&top, term.Mul(&curveB, &d3))

	y, square := sqrtRatio(&top, &d3)
	if !square {
		// The second candidate is wx, at which the curve's right side is w³ = Z(wu)² times as large.
		n.Mul(&n, &w)
		y.Mul(&y, &w).Mul(&y, u)
	}
	if hash_to_curve.G1Sgn0(u) != hash_to_curve.G1Sgn0(&y) {
		y.Neg(&y)
	}
	return n, d, y
}

// sqrtRatio returns a root of u/v if that is a square, and otherwise a root of Zu/v (appendix
// F.2.1.2). Unlike the library's, it exponentiates by the field's addition chain.
func sqrtRatio(u, v *fp.Element) (root fp.Element, square bool) {
	var uv, check fp.Element
	uv.Mul(u, v)
	root.Square(v).Mul(&root, &uv)
	root.ExpBySqrtPm3o4(root).Mul(&root, &uv)
	if check.Square(&root).Mul(&check, v).Equal(u) {
		return root, true
	}
	return *root.Mul(&root, &rootOfMinusZ), false
}
