package uae_test

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"slices"
	"testing"

	"github.com/tae/tae/internal/testing/breakoff"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/uae"
	"github.com/tae/tae/uae/lattice"
	"github.com/tae/tae/uae/recrypt"
)

func TestWipedKeyIsRefused(t *testing.T) {
	each(t, func(t *testing.T, c subject) {
		key, other := c.s.KeyGen(), c.s.KeyGen()
		underKey, underOther := must(c.s.Encrypt(nil, key, message(5), nil)), must(c.s.Encrypt(nil, other, message(5), nil))
		copied := key
		copied.Wipe()

		errs := map[string]error{}
		_, errs["Encrypt"] = c.s.Encrypt(nil, key, message(5), nil)
		_, errs["Decrypt"] = c.s.Decrypt(nil, key, underKey, nil)
		_, errs["ReKeyGen from it"] = c.s.ReKeyGen(key, other, c.header(underKey))
		_, errs["ReKeyGen to it"] = c.s.ReKeyGen(other, key, c.header(underOther))
		if s, ok := c.s.(uae.Streamer); ok {
			_, errs["EncryptStream"] = s.EncryptStream(io.Discard, key, bytes.NewReader(message(5)), nil)
		}
		for use, err := range errs {
			if !errors.Is(err, uae.ErrScheme) {
				t.Errorf("%s: got %v, want ErrScheme", use, err)
			}
		}
		if _, err := uae.ParseKey(key.ExposeSecret(nil)); err == nil {
			t.Error("a wiped key can be stored and read again")
		}
	})
}

// overlaps calls use with a copy of input, and an empty output that begins before, at or within that copy.
func overlaps(input []byte, use func(shift int, dst, input []byte)) {
	const margin = 1000
	for _, shift := range []int{-margin, -33, -1, 0, 1, 33} {
		memory := make([]byte, 64<<10)
		end := margin + copy(memory[margin:], input)
		use(shift, memory[margin+shift:][:0], memory[margin:end:end]) // the capacities do not show the overlap
	}
}

func TestOutputMayOverlapEachInput(t *testing.T) {
	each(t, func(t *testing.T, c subject) {
		m, aad := message(200), message(50)
		key, next := c.s.KeyGen(), c.s.KeyGen()
		ciphertext := must(c.s.Encrypt(nil, key, m, aad))
		token := must(c.s.ReKeyGen(key, next, c.header(ciphertext)))

		for _, row := range []struct {
			name  string
			input []byte
			call  func(dst, input []byte) ([]byte, error)
			opens *uae.Key // nil if the result is the message
		}{
			{"Encrypt, m", m, func(dst, m []byte) ([]byte, error) { return c.s.Encrypt(dst, key, m, aad) }, &key},
			{"Encrypt, aad", aad, func(dst, aad []byte) ([]byte, error) { return c.s.Encrypt(dst, key, m, aad) }, &key},
			{"ReEncrypt, token", token, func(dst, token []byte) ([]byte, error) { return c.s.ReEncrypt(dst, token, ciphertext) }, &next},
			{"ReEncrypt, ciphertext", ciphertext, func(dst, in []byte) ([]byte, error) { return c.s.ReEncrypt(dst, token, in) }, &next},
			{"Decrypt, ciphertext", ciphertext, func(dst, in []byte) ([]byte, error) { return c.s.Decrypt(dst, key, in, aad) }, nil},
			{"Decrypt, aad", aad, func(dst, aad []byte) ([]byte, error) { return c.s.Decrypt(dst, key, ciphertext, aad) }, nil},
		} {
			overlaps(row.input, func(shift int, dst, input []byte) {
				got, err := row.call(dst, input)
				if err == nil && row.opens != nil {
					got, err = c.s.Decrypt(nil, *row.opens, got, aad)
				}
				if err != nil || !bytes.Equal(got, m) {
					t.Errorf("%s, output at %+d: got other bytes and %v, want the message", row.name, shift, err)
				}
			})
		}
	})
}

func TestElementsAllowOverlaps(t *testing.T) {
	l, r := lattice.Shared().NewElement(), recrypt.NewElement()
	l.AddSeed(&[32]byte{1})
	r.AddSeed(&[32]byte{1})
	plainSize, bodySize := lattice.Shared().ChunkSizes()
	m, body := message(plainSize), make([]byte, bodySize)
	l.Encrypt(body, m, 0)
	coded := make([]byte, 4*recrypt.GroupBody)
	recrypt.Encode(coded, m[:4*recrypt.GroupPlain])

	for _, row := range []struct {
		name  string
		input []byte
		size  int
		call  func(out, in []byte)
	}{
		{"lattice Encrypt", m, bodySize, func(out, in []byte) { l.Encrypt(out, in, 0) }},
		{"lattice Update", body, bodySize, func(out, in []byte) { l.Update(out, in, 0) }},
		{"lattice Decrypt", body, plainSize, func(out, in []byte) { l.Decrypt(out, in, 0) }},
		{"recrypt Encode", m[:4*recrypt.GroupPlain], len(coded), recrypt.Encode},
		{"recrypt Encrypt", coded, len(coded), func(out, in []byte) { r.Encrypt(out, in, 0) }},
		{"recrypt Update", coded, len(coded), func(out, in []byte) { r.Update(out, in, 0) }},
		{"recrypt Decrypt", coded, len(coded), func(out, in []byte) { r.Decrypt(out, in, 0) }},
	} {
		want := make([]byte, row.size)
		row.call(want, row.input)
		overlaps(row.input, func(shift int, dst, input []byte) {
			row.call(dst[:row.size], input)
			if !bytes.Equal(dst[:row.size], want) {
				t.Errorf("%s, output at %+d: got other bytes than without an overlap", row.name, shift)
			}
		})
	}
}

func TestBrokenSource(t *testing.T) {
	testtier.Slow(t)
	latticeChunk, _ := lattice.Shared().ChunkSizes()
	for name, row := range map[string]struct {
		s interface {
			uae.Scheme
			uae.Streamer
		}
		buffer int // bytes of plaintext
	}{
		"lattice": {lattice.Shared(), 2 * runtime.GOMAXPROCS(0) * latticeChunk},
		"recrypt": {recrypt.New(), recrypt.ChunkPlain},
	} {
		s, m := row.s, message(row.buffer+100)
		key, next := s.KeyGen(), s.KeyGen()
		t.Run(name+" EncryptStream", func(t *testing.T) {
			breakoff.Sweep(t, m, func(f *breakoff.Fault) ([]byte, error) {
				var body bytes.Buffer
				header, err := s.EncryptStream(&body, key, f.Reader(m), nil)
				if err != nil {
					return nil, err
				}
				return s.Decrypt(nil, key, slices.Concat(header, body.Bytes()), nil)
			})
		})
		t.Run(name+" ReEncryptStream", func(t *testing.T) {
			old := must(s.Encrypt(nil, key, m, nil))
			oldHeader, oldBody := old[:s.HeaderSize()], old[s.HeaderSize():]
			token := must(s.ReKeyGen(key, next, oldHeader))
			breakoff.Sweep(t, m, func(f *breakoff.Fault) ([]byte, error) {
				var body bytes.Buffer
				header, err := s.ReEncryptStream(&body, token, oldHeader, f.Reader(oldBody))
				if err != nil {
					return nil, err
				}
				return s.Decrypt(nil, next, slices.Concat(header, body.Bytes()), nil)
			})
		})
	}
}
