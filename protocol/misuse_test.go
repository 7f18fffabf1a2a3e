package protocol

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/testing/breakoff"
)

var firstTwo = dprf.SetOf(1, 2)

// ringAfterRound returns a file of which only the body is still to be written.
func (c *testCluster) ringAfterRound(t *testing.T, mode Mode, m []byte) *RingFile {
	t.Helper()
	f, err := NewRingFile(c.cert, mode, c.author, nil, &StreamHints{})
	noError3(t, err)
	_, err = f.Write(m)
	noError3(t, err)
	f.Commit()
	noError3(t, c.runEncrypt(f.Encryption, firstTwo, false))
	return f
}

// unmaskedRing returns the secret and the body of a new object.
func (c *testCluster) unmaskedRing(t *testing.T, mode Mode, m []byte) (*Opened, []byte) {
	t.Helper()
	h, body, err := c.openRing(c.ringFile(t, mode, firstTwo, false, m, nil), firstTwo)
	noError3(t, err)
	d, err := NewDecryption(c.cert, []*Header{h})
	r, err := c.runRing(d, err, firstTwo, false)
	noError3(t, err)
	o, err := r.Unmask(0)
	noError3(t, err)
	return &o, body
}

func TestWipedRequestMakesNothing(t *testing.T) {
	c, ring := newTestCluster(t, 3, 2), ringCluster(t, 3, 2)
	tae3 := newLayered3(t, 2)
	m := []byte("the secret")

	for name, useAfterWipe := range map[string]func(*testing.T) error{
		"tae1 message": func(t *testing.T) error {
			e, err := EncryptMessages(c.cert, c.author, []Message{{Plaintext: m}})
			noError3(t, err)
			r, err := e.Round(firstTwo, false)
			noError3(t, err)
			for _, node := range firstTwo.Nodes() {
				noError3(t, r.Add(node, c.servers[node].Handle(c.caller(), r.Request(node))))
			}
			e.Wipe()
			return r.Finish()
		},
		"tae3 message": func(t *testing.T) error {
			e, err := EncryptMessages(tae3[0].cert, tae3[0].author, []Message{{Plaintext: m}})
			noError3(t, err)
			r, err := e.VerifiedRound(firstTwo)
			noError3(t, err)
			noError3(t, r.Add(1, tae3.ask(1, 1, r.Request(1))))
			last := tae3.ask(1, 2, r.Request(2))
			e.Wipe()
			return r.Add(2, last)
		},
		"file": func(t *testing.T) error {
			s, err := NewFile(c.cert, ModeSealed, c.author, nil, &StreamHints{}, io.Discard)
			noError3(t, err)
			s.Wipe()
			return s.FinishBody()
		},
		"pipe": func(t *testing.T) error {
			s := NewPipe(c.cert, ModeSealed, c.author, nil, &StreamHints{})
			noError3(t, c.runEncrypt(s.Encryption, firstTwo, false))
			s.Wipe()
			return s.StartBody(io.Discard)
		},
		"ring file": func(t *testing.T) error {
			f := ring.ringAfterRound(t, ModeRecrypt, m)
			f.Wipe()
			return f.Body(io.Discard, bytes.NewReader(m))
		},
		"ring body": func(t *testing.T) error {
			o, body := ring.unmaskedRing(t, ModeRecrypt, m)
			verified, err := o.Ring(bytes.NewReader(body), nil, nil)
			noError3(t, err)
			plaintext := verified.Reader(bytes.NewReader(body))
			verified.Wipe()
			_, err = io.ReadAll(plaintext)
			return err
		},
		"tae1 layered rotation": func(t *testing.T) error {
			h, _ := header(t, c.layeredStream(t, KindPipe, firstTwo, false, m, nil))
			next := c.later(t, 2)
			rotation, err := NewRotation(c.cert, next.cert, c.author, []*Header{h})
			noError3(t, err)
			r, err := rotation.Round(firstTwo, false)
			noError3(t, err)
			for _, node := range firstTwo.Nodes() {
				noError3(t, r.Add(node, next.servers[node].Handle(c.caller(), r.Request())))
			}
			rotation.Wipe()
			_, err = r.Finish()
			return err
		},
		"tae3 layered rotation": func(t *testing.T) error {
			r := tae3.rotateRound(t, tae3.encrypt(t, 1, KindPipe, fixed32("object")), fixed32("layer"))
			noError3(t, r.Add(1, tae3.ask(2, 1, r.Request())))
			last := tae3.ask(2, 2, r.Request())
			r.r.Wipe()
			return r.Add(2, last)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if err := useAfterWipe(t); !errors.Is(err, errWiped) {
				t.Errorf("got %v, want %v", err, errWiped)
			}
		})
	}
}

func TestAssociatedDataMayBeRefilled(t *testing.T) {
	c, m := newTestCluster(t, 3, 2), []byte("the secret")

	t.Run("Reader", func(t *testing.T) {
		aad := []byte("row 1")
		h, body := header(t, c.encrypt(t, firstTwo, false, Message{m, aad})[0])
		o, err := c.runDecrypt(h, firstTwo)
		noError3(t, err)
		var x Reader
		_, _, err = x.Message(&o, body, aad)
		noError3(t, err)

		copy(aad, "row 2")
		if _, _, err := x.Message(&o, body, aad); !errors.Is(err, ErrAuthentication) {
			t.Errorf("other associated data in the same buffer: got %v, want ErrAuthentication", err)
		}
	})
	t.Run("Stream", func(t *testing.T) {
		aad := []byte("row 1")
		var body bytes.Buffer
		s, err := NewFile(c.cert, ModeLayered, c.author, aad, &StreamHints{}, &body)
		noError3(t, err)

		copy(aad, "row 2")
		noError3(t, s.FinishBody())
		noError3(t, c.runEncrypt(s.Encryption, firstTwo, false))
		_, err = c.readLayered(slices.Concat(s.Header(), body.Bytes()), []byte("row 1"), firstTwo)
		noError3(t, err)
	})
	t.Run("RingFile", func(t *testing.T) {
		ring, aad := ringCluster(t, 3, 2), []byte("row 1")
		f, err := NewRingFile(ring.cert, ModeRecrypt, ring.author, aad, &StreamHints{})
		noError3(t, err)

		copy(aad, "row 2")
		_, err = ring.readRing(ring.finishRing(t, f, firstTwo, false, m), []byte("row 1"), firstTwo)
		noError3(t, err)
	})
}

// The SDK guards a source before these functions see it, so its own test cannot find a fault in them.
func TestBrokenSource(t *testing.T) {
	c, ring := newTestCluster(t, 3, 2), ringCluster(t, 3, 2)
	chunk, _, _, _ := ModeLattice.ringSizes()
	m := make([]byte, max(ringBatch*chunk, 2*ChunkSize)+100)

	t.Run("Opened.Stream", func(t *testing.T) {
		h, body := header(t, c.layeredStream(t, KindFile, firstTwo, false, m, nil))
		o, err := c.runDecrypt(h, firstTwo)
		noError3(t, err)
		breakoff.Sweep(t, m, func(f *breakoff.Fault) ([]byte, error) {
			r, err := o.Stream(f.Reader(body), nil)
			if err != nil {
				return nil, err
			}
			return io.ReadAll(r)
		})
	})
	t.Run("Opened.Ring", func(t *testing.T) {
		o, body := ring.unmaskedRing(t, ModeLattice, m)
		breakoff.Sweep(t, m, func(f *breakoff.Fault) ([]byte, error) {
			verified, err := o.Ring(f.Reader(body), nil, nil)
			if err != nil {
				return nil, err
			}
			return io.ReadAll(verified.Reader(f.Reader(body)))
		})
	})
	t.Run("RingFile.Body", func(t *testing.T) {
		file := ring.ringAfterRound(t, ModeLattice, m)
		breakoff.Sweep(t, m, func(f *breakoff.Fault) ([]byte, error) {
			var body bytes.Buffer
			if err := file.Body(&body, f.Reader(m)); err != nil {
				return nil, err
			}
			return ring.readRing(slices.Concat(file.Header(), body.Bytes()), nil, firstTwo)
		})
	})
}
