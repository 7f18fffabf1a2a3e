package protocol

import (
	"bytes"
	"errors"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// Storage can change a block so that whether it decodes depends on the plaintext. It also sees how
// much of a body is read. So a reader that stopped at a bad chunk would let it test guesses.
// The controls are the mutants ring-scan-*.
func TestGameRingReadToEnd(t *testing.T) {
	testtier.Slow(t)
	for _, mode := range ringModes {
		c := ringCluster(t, 3, 2)
		h, body, err := c.openRing(c.ringFile(t, mode, c.all(), false, sequence(100), nil), c.all())
		noError3(t, err)
		d, err := NewDecryption(c.cert, []*Header{h})
		round, err := c.runRing(d, err, c.all(), false)
		noError3(t, err)
		opened, err := round.Unmask(0)
		noError3(t, err)

		// Both bodies are a little longer than what the reader takes at once. In mode recrypt,
		// every other misplaced element decrypts to one that encodes no plaintext.
		_, chunk, _, _ := mode.ringSizes()
		misplaced := bytes.Repeat(body, ringBatch*chunk/len(body)+1)
		for name, forged := range map[string][]byte{
			"misplaced elements":         misplaced,
			"bytes that are no elements": bytes.Repeat([]byte{0xff}, len(misplaced)),
		} {
			storage := bytes.NewReader(forged)
			if _, err := opened.Ring(storage, nil, nil); !errors.Is(err, ErrAuthentication) {
				t.Errorf("%v, %s: got %v, want ErrAuthentication", mode, name, err)
			}
			if storage.Len() != 0 {
				t.Errorf("%v, %s: the reader stopped %d bytes before the end", mode, name, storage.Len())
			}
		}
	}
}
