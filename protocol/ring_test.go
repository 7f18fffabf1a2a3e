package protocol

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/testing/testtier"
)

var ringModes = []Mode{ModeRecrypt, ModeLattice}

// ringCluster is a keyset that offers all modes, without layers.
func ringCluster(t testing.TB, n, th int) *testCluster {
	t.Helper()
	return newTestCluster(t, n, th).twin(t, func(c *Certificate) {
		c.Modes, c.Layers = ModesOf(ModeSealed, ModeLattice, ModeRecrypt), 0
	})
}

// countAll is a ledger without limits.
func countAll(_ *Certificate, _ ClientKey, items []Identity) ([]int, error) {
	return make([]int, len(items)), nil
}

// ringFile makes an object of a ring mode with the servers of one epoch.
func (c *testCluster) ringFile(t testing.TB, mode Mode, q dprf.Set, detail bool, m, aad []byte) []byte {
	t.Helper()
	f, err := NewRingFile(c.cert, mode, c.author, aad, &StreamHints{})
	if err != nil {
		t.Fatal(err)
	}
	return c.finishRing(t, f, q, detail, m)
}

func (c *testCluster) finishRing(t testing.TB, f *RingFile, q dprf.Set, detail bool, m []byte) []byte {
	t.Helper()
	_, _ = f.Write(m[:len(m)/3])
	_, _ = f.Write(m[len(m)/3:])
	f.Commit()
	if err := c.runEncrypt(f.Encryption, q, detail); err != nil {
		t.Fatal(err)
	}
	var body bytes.Buffer
	if err := f.Body(&body, bytes.NewReader(m)); err != nil {
		t.Fatal(err)
	}
	if len(f.Header()) != StreamHeaderSize(c.cert, f.shared.Mode) || int64(body.Len()) != ringBodySize(f.shared.Mode, int64(len(m))) {
		t.Fatalf("header of %d, body of %d bytes", len(f.Header()), body.Len())
	}
	f.Wipe()
	return append(bytes.Clone(f.Header()), body.Bytes()...)
}

// runRing runs an opening or decryption with the given nodes.
func (c *testCluster) runRing(d *Decryption, err error, q dprf.Set, detail bool) (*DecryptRound, error) {
	if err != nil {
		return nil, err
	}
	r, err := d.Round(q, detail)
	if err != nil {
		return nil, err
	}
	for _, node := range q.Nodes() {
		if err := r.Add(node, c.servers[node].WithLedger(countAll).Handle(c.caller(), r.Request())); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// openRing opens the header of an object.
func (c *testCluster) openRing(object []byte, q dprf.Set) (*Header, []byte, error) {
	h, body, err := ParseHeader(object)
	if err != nil {
		return nil, nil, err
	}
	d, err := NewOpening(c.cert, []*Header{h})
	r, err := c.runRing(d, err, q, false)
	if err != nil {
		return nil, nil, err
	}
	o, err := r.Unmask(0)
	if err != nil {
		return nil, nil, err
	}
	p, err := o.Opening()
	if err != nil {
		return nil, nil, err
	}
	return h, body, h.Open(p)
}

// readRing decrypts an object of a ring mode of this epoch.
func (c *testCluster) readRing(object, aad []byte, q dprf.Set) ([]byte, error) {
	h, body, err := c.openRing(object, q)
	if err != nil {
		return nil, err
	}
	d, err := NewDecryption(c.cert, []*Header{h})
	r, err := c.runRing(d, err, q, false)
	if err != nil {
		return nil, err
	}
	o, err := r.Unmask(0)
	if err != nil {
		return nil, err
	}
	b, err := o.Ring(bytes.NewReader(body), aad, nil)
	if err != nil {
		return nil, err
	}
	defer b.Wipe()
	m, err := io.ReadAll(b.Reader(bytes.NewReader(body)))
	if err == nil && (int64(len(m)) != b.size-preludeSize || b.Author() != c.author.Key) {
		err = errors.New("size or author differ")
	}
	return m, err
}

// ringRound runs one round of a rotation of an object to the active epoch.
func (e *epochs) ringRound(t testing.TB, q dprf.Set, detail bool, lie func(node int, answer []byte) []byte, object []byte) Rotated {
	t.Helper()
	h, _ := header(t, object)
	old := &testCluster{cert: e.each[h.Epoch-1].cert, author: e.author, servers: e.servers}
	h, _, err := old.openRing(object, q)
	if err != nil {
		t.Fatal(err)
	}
	return e.runRotation(t, old.cert, q, detail, lie, []*Header{h})[0]
}

// moveRing moves an object to the active epoch.
func (e *epochs) moveRing(t testing.TB, q dprf.Set, detail bool, object []byte) []byte {
	t.Helper()
	r := e.ringRound(t, q, detail, nil, object)
	if r.Err != nil {
		t.Fatal(r.Err)
	}
	return applyLayered(t, r.Token, object)
}

// ringLengths are the lengths around which chunks and groups end.
func ringLengths(t *testing.T, m Mode) []int {
	chunk, _, group, _ := m.ringSizes()
	return testtier.Pick(t, []int{0, chunk - 64 - 1, chunk - 64},
		[]int{0, 1, group, chunk - 64 - 1, chunk - 64, chunk - 63, ringBatch*chunk - 65, ringBatch*chunk - 64, ringBatch*chunk - 63})
}

// Objects move through epochs, by any quorum, with the epochs behind them destroyed, and
// open in the last; sizes are formulas and never change.
func TestRotateRing(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	skipUnderRace(t)
	sizes := []dprf.Params{{N: 3, T: 2}, {N: 4, T: 3}}
	for _, p := range testtier.Sample(t, sizes[:1], sizes) {
		for _, mode := range ringModes {
			e := ringCluster(t, p.N, p.T).later(t, 4)
			lengths := ringLengths(t, mode)
			if mode == ModeRecrypt { // it is slow, and what is left out is as for lattice
				lengths = lengths[:testtier.Pick(t, 5-p.N, 6)]
			}
			for i, length := range lengths {
				m, aad := sequence(length), fixed("aad")[:i%4]
				object := e.each[0].ringFile(t, mode, e.all(), i%2 == 0, m, aad)
				size := len(object)
				h, body := header(t, object)
				if want := 30 + 2 + 32 + 2 + 16*p.Keys() + 32 + 99; h.Size() != want {
					t.Fatalf("header of %d bytes, want %d", h.Size(), want)
				}
				want := (64 + length + 1 + 11) / 12 * 15
				if mode == ModeRecrypt {
					want = (64 + length + 1 + 29) / 30 * 32
				}
				if len(body) != want {
					t.Errorf("%v of %d: body of %d bytes, want %d", mode, length, len(body), want)
				}
				for n := 1; n <= 4; n++ {
					c := e.each[0]
					if n > 1 {
						pair := e.pair(t, n)
						q := dprf.Set(1<<p.T-1) << (uint(i) % uint(p.N-p.T+1))
						object = pair.moveRing(t, q, n%2 == 0, object)
						c = pair.testCluster
					}
					if len(object) != size {
						t.Errorf("%d bytes became %d", size, len(object))
					}
					got, err := c.readRing(object, aad, c.all())
					if err != nil || !bytes.Equal(got, m) {
						t.Fatalf("%v of %d, epoch %d: %v", mode, length, n, err)
					}
					if _, err := c.readRing(object, []byte("other"), c.all()); !errors.Is(err, ErrAuthentication) {
						t.Errorf("other associated data: %v", err)
					}
					if got, j, err := refOpenRing(refRules{}, c.rawKeys(), object, aad); err != nil || !bytes.Equal(got, m) || !bytes.Equal(j, c.author.Key[:]) {
						t.Fatalf("second implementation, epoch %d: %v", n, err)
					}
				}
			}
		}
	}
}

// What a rotation makes is what the second implementation makes, byte for byte.
func TestRotateRingIsSpec(t *testing.T) {
	for _, mode := range ringModes {
		e := ringCluster(t, 4, 3).later(t, 3)
		object := e.each[0].ringFile(t, mode, e.all(), true, sequence(1000), nil)
		for n := 2; n <= 3; n++ {
			pair := e.pair(t, n)
			old := &testCluster{cert: e.each[n-2].cert, author: e.author, servers: pair.servers}
			h, _, err := old.openRing(object, e.all())
			if err != nil {
				t.Fatal(err)
			}
			rot, err := newRotation(old.cert, pair.cert, []*Header{h}, fixed32("seed"))
			if err != nil {
				t.Fatal(err)
			}
			round, _ := rot.Round(pair.all(), true)
			for node := 1; node <= 4; node++ {
				if err := round.Add(node, pair.servers[node].Handle(pair.caller(), round.Request())); err != nil {
					t.Fatal(err)
				}
			}
			out, err := round.Finish()
			if err != nil || out[0].Err != nil {
				t.Fatal(err, out[0].Err)
			}
			want := refRotateRing(e.each[n-2].rawKeys(), pair.rawKeys(), object, n, rot.openings[0].R[:])
			if object = applyLayered(t, out[0].Token, object); !bytes.Equal(object, want) {
				t.Fatalf("%v, epoch %d: another object", mode, n)
			}
		}
	}
}

// An input that is not the same when it is read again makes no object, and neither does
// a body that changes between two readings release what changed.
func TestRingReadTwice(t *testing.T) {
	testtier.Slow(t)
	for _, mode := range ringModes {
		c := ringCluster(t, 3, 2)
		chunk, bodyChunk, _, _ := mode.ringSizes()
		batch := ringBatch
		if mode == ModeRecrypt {
			batch = testtier.Pick(t, 1, ringBatch) // it is slow
		}
		chunk, bodyChunk = batch*chunk, batch*bodyChunk
		m := sequence(chunk + 100)
		for name, second := range map[string][]byte{
			"changed": append([]byte{9}, m[1:]...), "longer": append(bytes.Clone(m), 1), "shorter": m[:len(m)-1], "empty": nil, "one batch": m[:chunk-64],
		} {
			f, err := NewRingFile(c.cert, mode, c.author, nil, &StreamHints{})
			if err != nil {
				t.Fatal(err)
			}
			_, _ = f.Write(m)
			f.Commit()
			if err := c.runEncrypt(f.Encryption, c.all(), false); err != nil {
				t.Fatal(err)
			}
			if err := f.Body(io.Discard, bytes.NewReader(second)); !errors.Is(err, ErrInput) {
				t.Errorf("%v, %s: %v", mode, name, err)
			}
		}
		object := c.ringFile(t, mode, c.all(), false, m, nil)
		h, body, err := c.openRing(object, c.all())
		if err != nil {
			t.Fatal(err)
		}
		d, err := NewDecryption(c.cert, []*Header{h})
		r, err := c.runRing(d, err, c.all(), false)
		if err != nil {
			t.Fatal(err)
		}
		o, _ := r.Unmask(0)
		b, err := o.Ring(bytes.NewReader(body), nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		for name, second := range map[string][]byte{
			"changed": append(bytes.Clone(body[:bodyChunk]), make([]byte, len(body)-bodyChunk)...), "shorter": body[:len(body)-480], "one batch": body[:bodyChunk],
		} {
			got, err := io.ReadAll(b.Reader(bytes.NewReader(second)))
			if !errors.Is(err, ErrAuthentication) || !bytes.HasPrefix(m, got) {
				t.Errorf("%v, %s: %v", mode, name, err)
			}
		}
		if got, err := io.ReadAll(b.Reader(bytes.NewReader(body))); err != nil || !bytes.Equal(got, m) {
			t.Errorf("read again: %v", err)
		}
	}
}

// ringBodySize returns the length of the body for a plaintext of n bytes in a ring mode.
func ringBodySize(m Mode, n int64) int64 {
	_, _, plain, body := m.ringSizes()
	return (preludeSize + n + int64(plain)) / int64(plain) * int64(body)
}
