package protocol

import (
	"crypto/ed25519"
	"testing"

	"github.com/tae/tae/sig"
)

// Each key is checked twice, and all but the first two share a slot with a key that was accepted.
func TestCheckedKeysChangeNoVerdict(t *testing.T) {
	keys := [][32]byte{{}, {1}} // of small order
	key := [32]byte(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public().(ed25519.PublicKey))
	for range 64 {
		keys = append(keys, key)
		key[16]++ // about half of the results are no point
	}
	refused := 0
	for _, key := range keys {
		want := sig.CheckPublicKey(key[:])
		if first, second := checkMemberKey(key), checkMemberKey(key); first != want || second != want {
			t.Errorf("%x: got %v and then %v, want %v", key, first, second, want)
		}
		if want != nil {
			refused++
		}
	}
	if refused < 16 {
		t.Errorf("got %d invalid keys, too few to test anything", refused)
	}
}
