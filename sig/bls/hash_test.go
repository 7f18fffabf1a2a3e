package bls

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	bls12381 "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fp"

	"github.com/tae/tae/internal/testing/testtier"
)

// clearedHashes finishes hashUncleared for each message.
func clearedHashes(t *testing.T, messages [][]byte, dst string) []bls12381.G1Affine {
	t.Helper()
	hashes, err := hashUncleared(messages, dst)
	if err != nil || len(hashes) != len(messages) {
		t.Fatalf("got %d hashes of %d messages: %v", len(hashes), len(messages), err)
	}
	for i := range hashes {
		hashes[i].ClearCofactor(&hashes[i])
	}
	return hashes
}

func TestBatchHashOnRFC9380(t *testing.T) {
	var v struct {
		DST     string
		Vectors []struct {
			Msg  string
			X, Y unhex
		}
	}
	vectors(t, "rfc9380-j91.json", &v)
	var messages [][]byte
	for _, vector := range v.Vectors {
		messages = append(messages, []byte(vector.Msg))
	}
	if len(messages) != 5 {
		t.Fatal("vectors are missing")
	}
	for i, p := range clearedHashes(t, messages, v.DST) {
		if x, y := p.X.Bytes(), p.Y.Bytes(); !bytes.Equal(x[:], v.Vectors[i].X) || !bytes.Equal(y[:], v.Vectors[i].Y) {
			t.Errorf("%q: got (%x, %x)", messages[i], x, y)
		}
	}
}

func TestBatchHashEqualsLibrary(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	for _, count := range []int{0, 1, 2, 3, 300} {
		messages := make([][]byte, count)
		for i := range messages {
			messages[i] = make([]byte, i)
			_, _ = random.Read(messages[i])
		}
		for i, got := range clearedHashes(t, messages, DST) {
			if want, err := hashToG1(messages[i]); err != nil || !got.Equal(&want) {
				t.Errorf("message %d of %d: got %s, want %s: %v", i, count, got.String(), want.String(), err)
			}
		}
	}
}

// No known message hashes to these elements. Each pair of them stands in one batch with all others,
// so a zero that spoiled a shared inversion would show too.
func TestBatchHashOfExceptionalElements(t *testing.T) {
	negated := func(u fp.Element) fp.Element { return *u.Neg(&u) }

	// The map's denominator is zero at u = 0 and at Zu² = -1.
	var pole fp.Element
	pole.Inverse(&rootOfMinusZ)
	for _, u := range []fp.Element{{}, pole} {
		if _, d, _ := mapToFraction(&u); !d.IsZero() {
			t.Fatalf("%s is not exceptional", u.String())
		}
	}
	// The slope's denominator is zero for u and any of u, -u and 1/Zu, whose points have the same x.
	ordinary := fp.NewElement(7)
	var twin fp.Element
	twin.Mul(&ordinary, &mapZ).Inverse(&twin)
	if p, q := bls12381.MapToCurve1(&ordinary), bls12381.MapToCurve1(&twin); !p.X.Equal(&q.X) {
		t.Fatal("the twin has another x")
	}

	special := []fp.Element{{}, pole, negated(pole), ordinary, negated(ordinary), twin, negated(twin), fp.One(), negated(fp.One()), elementInKernel(t)}
	var elements []fp.Element
	for _, first := range special {
		for _, second := range special {
			elements = append(elements, first, second)
		}
	}
	sums := mapPairs(elements)
	if len(sums) != len(special)*len(special) {
		t.Fatalf("got %d sums", len(sums))
	}
	for i, got := range sums {
		first, second := bls12381.MapToG1(elements[2*i]), bls12381.MapToG1(elements[2*i+1])
		if !got.ClearCofactor(&got).Equal(first.Add(&first, &second)) {
			t.Errorf("elements %d and %d: got %s, want %s", i/len(special), i%len(special), got.String(), first.String())
		}
	}
}

// elementInKernel returns an element whose point the isogeny sends to the identity, at which the
// isogeny's denominators are zero.
func elementInKernel(t *testing.T) (u fp.Element) {
	t.Helper()
	_, err := u.SetString("0xa2605e5991fcf3e63728a7a1468d79bacaa5f23f3816aadcd38efdd330c6d4f5bbf450f92156e0e23e16e3252bcd042")
	if err != nil || !mapByLibrary(&u).IsInfinity() {
		t.Fatal("the element's point is not in the kernel")
	}
	return u
}

// A batch gives each signature the verdict of Verify, which hashes with the library. The sizes take
// each of the three ways to a weighted sum.
func TestInvalidSignatureAtEveryPosition(t *testing.T) {
	testtier.Slow(t)
	pub, shares := deal(t, 3, 2)
	var messages [][]byte
	var valid []*Signature
	for i := range multiExpFrom + 2 {
		m := fmt.Appendf(nil, "message %d", i)
		messages, valid = append(messages, m), append(valid, sign(t, shares, []int{1, 2}, m))
	}
	faults := map[string]func(at int) *Signature{
		"of another message": func(at int) *Signature { return valid[(at+1)%len(valid)] },
		"negated":            func(at int) *Signature { return &Signature{*new(bls12381.G1Affine).Neg(&valid[at].p)} },
	}
	for name, fault := range faults {
		for _, count := range []int{1, 3, len(valid)} {
			for at := range count {
				signatures := slices.Clone(valid[:count])
				signatures[at] = fault(at)
				want := slices.Repeat([]bool{true}, count)
				want[at] = false
				got, err := pub.VerifyBatch(messages[:count], signatures)
				if err != nil || !slices.Equal(got, want) || pub.Verify(messages[at], signatures[at]) {
					t.Errorf("signature %d of %d %s: got %v, %v", at, count, name, got, err)
				}
			}
		}
	}
}
