package protocol

import (
	"bytes"
	"crypto/sha512"
	"errors"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/gtank/ristretto255"
)

// layered3 is a 2-of-3 keyset with three slots. Element i serves the epochs up to i+1.
type layered3 []*epochs3

const (
	maskedAt3 = 64 + 48
	bodyAt3   = maskedAt3 + 4*32
	plain3    = "the secret"
)

func newLayered3(t testing.TB, epochs int) (l layered3) {
	c := fixedCluster3(t, 3, 2, "layered").twin3(t, func(c *Certificate) { c.Modes, c.Layers = ModesOf(ModeSealed, ModeLayered), 3 })
	for n := range epochs {
		l = append(l, c.later3(t, n+1))
	}
	return l
}

func noError3(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (l layered3) ask(epoch, node int, req []byte) []byte {
	return l[epoch-1].servers[node].Handle(l[0].caller(), req)
}

func (l layered3) encrypt(t testing.TB, epoch int, kind Kind, seed *[32]byte) []byte {
	t.Helper()
	c := l[epoch-1]
	var body bytes.Buffer
	s := newPipe(c.cert, ModeLayered, c.author, nil, fixed32("b"), seed)
	var err error
	if kind == KindFile {
		s, err = newFile(c.cert, ModeLayered, c.author, nil, &body, fixed32("b"), seed)
	} else {
		err = s.StartBody(&body)
	}
	noError3(t, err)
	_, err = s.Write([]byte(plain3))
	noError3(t, err)
	if kind == KindFile {
		noError3(t, s.FinishBody())
	} else {
		noError3(t, s.EndPipe(c.testCluster.private))
	}
	r, err := s.VerifiedRound(c.all())
	noError3(t, err)
	for _, node := range []int{1, 2} {
		noError3(t, r.Add(node, l.ask(epoch, node, r.Request(node))))
	}
	return slices.Concat(s.Header(), body.Bytes())
}

func (l layered3) rotateRound(t testing.TB, object []byte, seed *[32]byte) *VerifiedRotateRound {
	t.Helper()
	h, _ := header(t, object)
	rot, err := newRotation(l[h.Epoch-1].cert, l[h.Epoch].cert, []*Header{h}, seed)
	noError3(t, err)
	r, err := rot.VerifiedRound(l[0].all())
	noError3(t, err)
	return r
}

// rotate rotates an object to the next epoch, through the encoding of the token.
func (l layered3) rotate(t testing.TB, object []byte, seed *[32]byte) ([]byte, *Token) {
	t.Helper()
	r := l.rotateRound(t, object, seed)
	for _, node := range []int{2, 3} {
		noError3(t, r.Add(node, l.ask(int(r.cert.Epoch), node, r.Request())))
	}
	token, err := ParseToken(r.Tokens()[0].Append(nil))
	noError3(t, err)
	return applyLayered(t, token, object), token
}

func (l layered3) decryptRound(h *Header, proofs bool) (*VerifiedDecryptRound, error) {
	d, err := NewDecryption(l[min(int(h.Epoch), len(l))-1].cert, []*Header{h})
	if err != nil {
		return nil, err
	}
	return d.VerifiedRound(l[0].all(), proofs)
}

func (l layered3) decrypt(object []byte) (string, error) {
	h, body, err := ParseHeader(object)
	if err != nil {
		return "", err
	}
	r, err := l.decryptRound(h, false)
	if err != nil {
		return "", err
	}
	if err := errors.Join(r.Add(1, l.ask(len(l), 1, r.Request())), r.Add(3, l.ask(len(l), 3, r.Request()))); err != nil {
		return "", err
	}
	o, err := r.Unmask(0)
	if err != nil {
		return "", err
	}
	s, err := o.Stream(bytes.NewReader(body), nil)
	if err != nil {
		return "", err
	}
	m, err := io.ReadAll(s)
	return string(m), err
}

// The ref3 functions are a second reader, which shares no code with the package.

func ref3Input(x []byte, i int) []byte {
	h := refH("tae/v1/slot3", x, []byte{byte(i)})
	return h[:]
}

func ref3Pad(m []byte, i int) []byte {
	dst := "tae/v1/layer-pad-ristretto255_XMD:SHA-512_R255MAP_RO_"
	prime := append([]byte(dst), byte(len(dst)))
	b0 := sha512.Sum512(slices.Concat(make([]byte, 128), m, []byte{byte(i), 0, 64, 0}, prime))
	b1 := sha512.Sum512(slices.Concat(b0[:], []byte{1}, prime))
	return ristretto255.NewElement().FromUniformBytes(b1[:]).Encode(nil)
}

func ref3Unmask(keys *epochs3, object []byte) (values [][]byte) {
	for i := range 4 {
		y := ref3Mul(keys.f[0], ref3Hash(ref3Input(object[32:64], i)))
		values = append(values, y.Subtract(ref3Point(object[maskedAt3+32*i:][:32]), y).Encode(nil))
	}
	return values
}

func ref3OpensLayered(rules refRules, object []byte, values [][]byte) bool {
	var secrets [][]byte
	for i, m := range values {
		if i > 0 && bytes.Equal(m, ref3Pad(values[i-1], 1)) {
			break
		}
		secrets = append(secrets, slices.Concat(ref3Rho(ref3Point(m)), m[1:3]))
	}
	base := len(secrets) - 1
	for i, pad := range values[base+1:] {
		if !rules.noPads && !bytes.Equal(pad, ref3Pad(values[base], i+1)) {
			return false
		}
		secrets = append(secrets, refPad(secrets[base], i+1))
	}
	o := refLayered{params: object[:30], epoch: int(object[31]), x: object[32:64], slots: values[1:], body: object[bodyAt3:]}
	m, _, err := refReadLayered(rules, &o, secrets, nil)
	return err == nil && string(m) == plain3
}

func TestVectors3Layered(t *testing.T) {
	l := newLayered3(t, 4)
	var made []vector
	for _, kind := range []Kind{KindFile, KindPipe} {
		var object []byte
		for i, c := range l {
			seed := fixed32("%v %d", kind, i)
			v := vector{"kind": kind.String(), "epoch": i + 1, "seed": hx(seed[:]), "key": hx(ref3LE(c.f[0])), "plaintext": hx([]byte(plain3))}
			if i == 0 {
				object = l.encrypt(t, 1, kind, seed)
			} else {
				v["request"] = hx(l.rotateRound(t, object, seed).Request())
				next, token := l.rotate(t, object, seed)
				object, v["token"] = next, hx(token.Append(nil))
			}
			values, leaf := ref3Unmask(c, object), refH("tae/v1/leaf", []byte{2}, object[32:64])
			if m, err := l.decrypt(object); err != nil || m != plain3 || !ref3OpensLayered(refRules{}, object, values) {
				t.Fatalf("%v, epoch %d: %q, %v", kind, i+1, m, err)
			}
			if !bytes.Equal(object[64:maskedAt3], ref3Sign(c.g[0], ref3Signed(object[14:30], i+1, 1, leaf[:]))) {
				t.Errorf("%v, epoch %d: wrong signature", kind, i+1)
			}
			v["object"], v["unmasked"] = hx(object), hxs(values)
			made = append(made, v)
		}
	}
	checkVectors3(t, "layered", made)
}

// The fixture was rotated once. It must never be regenerated.
func TestLayered3Fixture(t *testing.T) {
	object, err := os.ReadFile("../testdata/tae3/layered-v1.tae")
	noError3(t, err)
	l := newLayered3(t, 3)
	rotated, _ := l.rotate(t, object, fixed32("fixture"))
	for _, b := range [][]byte{object, rotated} {
		if m, err := l.decrypt(b); err != nil || m != plain3 {
			t.Errorf("%q, %v", m, err)
		}
	}
}

// FuzzLayered3 passes any bytes to every parser that has a layered TAE3 form.
func FuzzLayered3(f *testing.F) {
	l := newLayered3(f, 2)
	object := l.encrypt(f, 1, KindFile, fixed32("a"))
	_, token := l.rotate(f, object, fixed32("r"))
	h, _ := header(f, object)
	f.Add(object)
	f.Add(token.Append(nil))
	for _, x := range l.exchanges(f, object) {
		f.Add(x.request)
		f.Add(x.evidence(f).Append(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		AuditIDs(b, l.ask(2, 1, b))
		if _, err := l.decrypt(b); err == nil && !bytes.Equal(b, object) {
			t.Error("another object decrypts")
		}
		if token, err := ParseToken(b); err == nil {
			_, _, _ = token.Apply(h)
			if !bytes.Equal(token.Append(nil), b) {
				t.Error("the token is not canonical")
			}
		}
		if e, err := ParseEvidence(b); err == nil {
			if _, err := e.Verify(l[0].cert.Members); err == nil || !bytes.Equal(e.Append(nil), b) {
				t.Error("the evidence convicts an honest node or is not canonical")
			}
		}
	})
}
