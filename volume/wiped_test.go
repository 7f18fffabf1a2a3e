package volume

import (
	"testing"

	"github.com/tae/tae/internal/secret"
)

// A closed Volume refuses work before it gets here. HKDF itself would derive from the empty key.
func TestWipedKeyDerivesNothing(t *testing.T) {
	key := volumeKey{secret: secret.New(make([]byte, keySize))}
	key.secret.Wipe()
	defer func() {
		if recover() == nil {
			t.Error("got the key of an extent from a wiped key")
		}
	}()
	key.extentKey(0)
}
