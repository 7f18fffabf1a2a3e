package keygen

import (
	"errors"
	"testing"
)

func TestShareVerifiesEveryBitOfTheRawKeys(t *testing.T) {
	g := newGroup(t, 3, 2)
	if err := g.run(10); err != nil {
		t.Fatal(err)
	}
	a := g.attempts[1]
	for i, key := range a.Keys() {
		raw := key.Expose()
		for bit := range 8 * len(raw) {
			raw[bit/8] ^= 1 << (bit % 8)
			if _, err := a.Share(); !errors.Is(err, ErrKeyCheck) {
				t.Fatalf("bit %d of key %d: got %v, want %v", bit, i, err, ErrKeyCheck)
			}
			raw[bit/8] ^= 1 << (bit % 8)
		}
	}
	if share, err := a.Share(); err != nil || share.Node() != 1 {
		t.Errorf("with intact keys: got %v, want the share of node 1", err)
	}
}
