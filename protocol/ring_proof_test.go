package protocol

import (
	"bytes"
	"errors"
	"testing"
)

// The tests of this file check what the proof of the ring modes needs from a client.

// Equal inputs give different secrets and covers, so no body key or difference of keys is used twice.
func TestRingCoversAreFresh(t *testing.T) {
	for _, mode := range ringModes {
		e := ringCluster(t, 3, 2).later(t, 2)
		c := e.each[0]
		var files [2]*RingFile
		for i := range files {
			var err error
			if files[i], err = NewRingFile(c.cert, mode, c.author, nil, &StreamHints{}); err != nil {
				t.Fatal(err)
			}
		}
		r := files[0].items[0].ring.opening.R
		if files[0].rhos[0] == files[1].rhos[0] || r == files[1].items[0].ring.opening.R {
			t.Errorf("%v: two encryptions have the same rho or r", mode)
		}
		if bytes.Contains(r[:], files[0].rhos[0][:]) {
			t.Errorf("%v: r, which the nodes see, contains rho", mode)
		}

		object := c.finishRing(t, files[0], e.all(), true, []byte("m"))
		first, _ := header(t, e.moveRing(t, e.all(), true, object))
		second, _ := header(t, e.moveRing(t, e.all(), true, object))
		if first.ID() == second.ID() {
			t.Errorf("%v: two rotations have the same cover", mode)
		}
	}
}

// A former reader knows the body key, and writes a well-formed body with one byte of the text changed.
// No reader accepts that, nor another rho or other associated data. Control: it changes nothing.
func TestGameRingFormerReader(t *testing.T) {
	for _, mode := range ringModes {
		c := ringCluster(t, 3, 2)
		aad := []byte("aad")
		genuine := c.ringFile(t, mode, c.all(), false, []byte("m"), aad)
		forge := func(at int, textChange, rhoChange byte) []byte {
			o := refSplitRing(bytes.Clone(genuine))
			encoded, key := refBodyKey(mode, c.rawKeys(), o.x), newRingKey(mode)
			text, _, ok := refRingText(mode, encoded, o.body)
			if !ok || !key.AddEncoded(encoded) {
				t.Fatal("the body key does not decrypt the body")
			}
			text[at] ^= textChange
			o.masked[0] ^= rhoChange
			key.Encrypt(o.body, refRingCode(mode, text), 0)
			return o.join()
		}
		for _, attempt := range []struct {
			changed     string
			object, aad []byte
			want        error
		}{
			{"nothing", forge(0, 0, 0), aad, nil},
			{"the author", forge(0, 1, 0), aad, ErrAuthentication},
			{"R", forge(32, 1, 0), aad, ErrAuthentication},
			{"the plaintext", forge(preludeSize, 1, 0), aad, ErrAuthentication},
			{"rho", forge(0, 0, 1), aad, ErrAuthentication},
			{"the associated data", genuine, []byte("other"), ErrAuthentication},
		} {
			if _, err := c.readRing(attempt.object, attempt.aad, c.all()); !errors.Is(err, attempt.want) {
				t.Errorf("%v, %s changed: got %v, want %v", mode, attempt.changed, err, attempt.want)
			}
		}
	}
}
