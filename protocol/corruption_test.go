package protocol

import (
	"bytes"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/testing/bitflip"
)

// flipEach calls f once for each bit of the share's keys, with that bit flipped.
func flipEach(share *dprf.Share, f func()) (bits int) {
	for i := range share.Layout().HeldBy(share.Node()) {
		for _, region := range bitflip.Regions(share, i) {
			for bit := range 8 * len(region) {
				region[bit/8] ^= 1 << (bit % 8)
				f()
				region[bit/8] ^= 1 << (bit % 8)
				bits++
			}
		}
	}
	return bits
}

// No response leaves a node with a flipped bit in an expanded key. The control evaluates the same
// keys without the check, and gets wrong masks.
func TestGameEveryKeyBit(t *testing.T) {
	c := layeredCluster(t, 3, 2, 2)
	object := c.layeredStream(t, KindFile, dprf.SetOf(1, 2), false, []byte("m"), nil)
	both := c.later(t, 2)
	server := both.servers[1]
	held := server.keysets[c.cert.Keyset].Epochs
	encryption, err := NewPipe(both.cert, ModeLayered, c.author, nil, &StreamHints{}).Round(c.all(), true)
	if err != nil {
		t.Fatal(err)
	}
	rotation := both.rotationRequest(t, object)
	refusal := ErrCorruptKeys.Append(nil)
	for _, test := range []struct {
		name    string
		request []byte
		share   *dprf.Share
	}{
		{"encrypt", encryption.Request(1), held[2].Share},
		{"rotate, old keys", rotation, held[1].Share},
		{"rotate, new keys", rotation, held[2].Share},
	} {
		escaped := 0
		bits := flipEach(test.share, func() {
			if !bytes.Equal(server.Handle(c.caller(), test.request), refusal) {
				escaped++
			}
		})
		t.Logf("%s: %d bits", test.name, bits)
		const roundKeyBits = 2 * 2 * 240 * 8 // two keys, each for masks and tags
		if escaped != 0 || bits < roundKeyBits {
			t.Errorf("%s: %d of %d flips were not refused, want none of at least %d", test.name, escaped, bits, roundKeyBits)
		}
		if _, err := OpenAnswer(server.Handle(c.caller(), test.request)); err != nil {
			t.Errorf("%s with intact keys: %v", test.name, err)
		}
	}

	share := held[2].Share
	mask := func() (m [dprf.MaskSize]byte) {
		var sc dprf.Scratch
		share.AddMask(&sc, &m, new([dprf.IDSize]byte), share.Layout().HeldBy(1)[0])
		sc.Flush()
		return m
	}
	right, wrong := mask(), 0
	flipEach(share, func() {
		if mask() != right {
			wrong++
		}
	})
	if wrong < 240*8 {
		t.Errorf("the control: %d flips changed a mask, want all %d of its round keys", wrong, 240*8)
	}
}

// rotationRequest asks all nodes in detail to rotate an object of the first epoch.
func (e *epochs) rotationRequest(t *testing.T, object []byte) []byte {
	t.Helper()
	rotation, err := NewRotation(e.each[0].cert, e.cert, testAuthor, headersOfAll(t, [][]byte{object}))
	if err != nil {
		t.Fatal(err)
	}
	r, err := rotation.Round(e.all(), true)
	if err != nil {
		t.Fatal(err)
	}
	return r.Request()
}
