package protocol

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"math/big"
	"testing"

	"github.com/consensys/gnark-crypto/ecc/bls12-381/fr"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/testing/testtier"
)

// epochs3 are the epochs of one TAE3 keyset; the servers of the active one hold all.
type epochs3 struct {
	*cluster3
	each []*cluster3
}

// later3 makes epochs of the same keyset, each with polynomials of its own.
func (c *cluster3) later3(t testing.TB, count int) *epochs3 {
	t.Helper()
	list := []*cluster3{c}
	for n := 2; n <= count; n++ {
		next := *c
		next.f, next.g = nil, nil
		for k := range c.f {
			next.f = append(next.f, new(big.Int).Mod(new(big.Int).SetBytes(fixed("epoch %d f %d of %v", n, k, c.f[k])), ref3Q))
			next.g = append(next.g, new(big.Int).Mod(new(big.Int).SetBytes(fixed("epoch %d g %d of %v", n, k, c.g[k])), fr.Modulus()))
		}
		cert := *c.cert
		cert.Epoch = uint16(n)
		next.setKeys(&cert)
		list = append(list, next.serve(t, &cert))
	}
	last := *list[count-1]
	tc := *last.testCluster
	last.testCluster = &tc
	last.servers = make([]*Server, last.cert.N+1)
	for node := 1; node <= last.cert.N; node++ {
		last.servers[node] = serverOf(node, allowAll, list...)
	}
	return &epochs3{&last, list}
}

// serverOf is the server of a node that holds all given epochs.
func serverOf(node int, gate Gate, list ...*cluster3) *Server {
	k := &ServedKeyset{Epochs: map[uint16]*Epoch{}}
	for _, c := range list {
		e := *c.epoch(node)
		e.State = EpochRetired
		k.Epochs[c.cert.Epoch] = &e
		k.Active = &e
	}
	k.Active.State = EpochActive
	return NewServer(node, gate, map[KeysetID]*ServedKeyset{k.Active.Certificate.Keyset: k})
}

// rotation moves objects to the active epoch.
func (e *epochs3) rotation(t testing.TB, objects [][]byte) *Rotation {
	t.Helper()
	headers := headersOfAll(t, objects)
	r, err := NewRotation(e.each[headers[0].Epoch-1].cert, e.cert, testAuthor, headers)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// rotate3 asks the nodes in order until the tokens are made; errs are what the others
// did.
func (e *epochs3) rotate3(t testing.TB, order []int, l liar3, objects ...[]byte) (tokens []*Token, errs map[int]error) {
	t.Helper()
	r := e.rotation(t, objects)
	round, err := r.VerifiedRound(0)
	if err != nil {
		t.Fatal(err)
	}
	errs = map[int]error{}
	for _, node := range order {
		if round.Done() {
			break
		}
		round.Extend(dprf.SetOf(node))
		if err := round.Add(node, l(node, OpRotate, e.servers[node].Handle(e.caller(), round.Request()))); err != nil {
			errs[node] = err
		}
	}
	for node, err := range round.Lies() {
		errs[node] = err
	}
	if !round.Done() {
		return nil, errs
	}
	return round.Tokens(), errs
}

// open3 decrypts an object of any epoch.
func (e *epochs3) open3(t testing.TB, object, aad []byte) ([]byte, error) {
	t.Helper()
	h, body := header(t, object)
	d, err := NewDecryption(e.each[h.Epoch-1].cert, []*Header{h})
	if err != nil {
		return nil, err
	}
	r, err := d.VerifiedRound(e.cert.Params().All(), true)
	if err != nil {
		t.Fatal(err)
	}
	for node := 1; node <= e.cert.T; node++ {
		if err := r.Add(node, e.servers[node].Handle(e.caller(), r.Request())); err != nil {
			return nil, err
		}
	}
	o, err := r.Unmask(0)
	if err != nil {
		return nil, err
	}
	m, _, err := o.Message(body, aad)
	return m, err
}

func TestRotateSealed3(t *testing.T) {
	testtier.Slow(t)
	for _, p := range []dprf.Params{{N: 2, T: 2}, {N: 3, T: 2}, {N: 5, T: 3}} {
		c := fixedCluster3(t, p.N, p.T, "rotate")
		m := []Message{{Plaintext: []byte("one"), AAD: []byte("a")}, {}, {Plaintext: sequence(5000)}}
		_, objects := c.make3(t, fixed32("b"), fixed32("seed"), m...)
		for n := 2; n <= 4; n++ {
			e := c.later3(t, n)
			moved := make([][]byte, len(objects))
			quorums(p.N, p.T, func(q dprf.Set) {
				tokens, errs := e.rotate3(t, q.Nodes(), honest, objects...)
				if tokens == nil || len(errs) > 0 {
					t.Fatalf("%v: %v", q, errs)
				}
				for i, token := range tokens {
					object := apply(t, token, objects[i])
					if moved[i] != nil && !bytes.Equal(object, moved[i]) {
						t.Fatalf("quorum %v moves otherwise", q)
					}
					moved[i] = object
				}
			})
			for i := range moved {
				if got, err := e.open3(t, moved[i], m[i].AAD); err != nil || !bytes.Equal(got, m[i].Plaintext) {
					t.Fatalf("epoch %d, item %d: %v", n, i, err)
				}
				if _, err := e.open3(t, moved[i], []byte("other")); !errors.Is(err, ErrAuthentication) {
					t.Errorf("other associated data: %v", err)
				}
			}
			// One object alone has a shorter path.
			tokens, _ := e.rotate3(t, []int{1, 2, 3}, honest, objects[0])
			if object := apply(t, tokens[0], objects[0]); len(object) != batchHeaderSize(0, 1)+64+len(m[0].Plaintext) {
				t.Errorf("%d bytes", len(object))
			}
			objects = moved
		}
	}
}

// Every kind of lie in a rotation is found and named, and what was signed convicts.
func TestRotate3Lies(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	skipUnderRace(t)
	e := fixedCluster3(t, 5, 3, "lies").later3(t, 2)
	_, objects := e.each[0].make3(t, fixed32("b"), fixed32("seed"), Message{Plaintext: []byte("m")}, Message{Plaintext: []byte("n")})
	n := len(objects)
	signature := 2 + n*32 + 96 + 48
	size := signature + 64
	for at := 2; at < size; at += 7 {
		lie := func(node int, _ Op, answer []byte) []byte {
			if node == 2 {
				if len(answer) != size {
					t.Fatalf("answer of %d bytes", len(answer))
				}
				answer = bytes.Clone(answer)
				answer[at] ^= 1
			}
			return answer
		}
		tokens, errs := e.rotate3(t, []int{1, 2, 3, 4, 5}, lie, objects...)
		if lies := at < signature; tokens == nil || lies != (errs[2] != nil) || len(errs) > 1 { // what is right needs no signature
			t.Errorf("byte %d: %v", at, errs)
			continue
		}
		if m, err := e.open3(t, apply(t, tokens[0], objects[0]), nil); err != nil || string(m) != "m" {
			t.Errorf("byte %d: %v", at, err)
		}
	}
	// A lie that is signed is evidence.
	private := e.private[1]
	for what, change := range map[string]func(a *answer3){
		"value":   func(a *answer3) { a.values[1] = a.values[0] },
		"proof":   func(a *answer3) { a.move.proof[40] ^= 1 },
		"partial": func(a *answer3) { a.partial = [48]byte(e.partial(1, a)) },
	} {
		var lie *LieError
		var answers int
		_, errs := e.rotate3(t, []int{1, 2, 3, 4, 5}, func(node int, _ Op, answer []byte) []byte {
			answers++
			if node != 2 {
				return answer
			}
			return e.resign(t, private, answer, objects, change)
		}, objects...)
		if !errors.As(errs[2], &lie) || len(errs) != 1 {
			t.Errorf("%s: %v", what, errs)
			continue
		}
		ev, err := ParseEvidence(lie.Evidence.Append(nil))
		if err != nil || !bytes.Equal(ev.Append(nil), lie.Evidence.Append(nil)) {
			t.Fatalf("%s: %v", what, err)
		}
		if _, err := ev.Verify(e.cert.Members); err != nil || ev.Node() != 2 {
			t.Errorf("%s: %v", what, err)
		}
		// Every byte of it counts.
		b := lie.Evidence.Append(nil)
		for at := 0; at < len(b); at += testtier.Sample(t, 47, 11) {
			c := bytes.Clone(b)
			c[at] ^= 1
			if ev, err := ParseEvidence(c); err == nil {
				if _, err := ev.Verify(e.cert.Members); err == nil {
					t.Errorf("%s: byte %d changed, and it convicts", what, at)
				}
			}
		}
	}
	// A right answer convicts nobody.
	a := e.answer(t, 2, objects)
	if _, err := (&Evidence{*a}).Verify(e.cert.Members); err == nil {
		t.Error("a right answer convicts")
	}
}

// partial is another node's partial signature on the root of an answer.
func (e *epochs3) partial(node int, a *answer3) []byte {
	return ref3Sign(e.sigShare(node), batchMessage(e.cert.Keyset, SuiteTAE3, e.cert.Epoch, len(a.ids), &a.root))
}

// answer is a node's right answer to a rotation, opened.
func (e *epochs3) answer(t testing.TB, node int, objects [][]byte) *answer3 {
	t.Helper()
	r := e.rotation(t, objects)
	round, err := r.VerifiedRound(dprf.SetOf(node))
	if err != nil {
		t.Fatal(err)
	}
	a, _, err := round.open(node, e.servers[node].Handle(e.caller(), round.Request()))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// resign lies the way only the node itself can: with its signature over the lie.
func (e *epochs3) resign(t testing.TB, private ed25519.PrivateKey, answer []byte, objects [][]byte, change func(*answer3)) []byte {
	t.Helper()
	a := e.answer(t, 2, objects)
	change(a)
	s := sigSign(private, a)
	out := []byte{wireVersion, byte(CodeOK)}
	for i := range a.values {
		out = append(out, a.values[i][:]...)
	}
	out = append(append(append(out, a.move.proof[:]...), a.partial[:]...), s[:]...)
	if len(out) != len(answer) {
		t.Fatal("another length")
	}
	return out
}
