package protocol

import (
	"testing"

	"github.com/tae/tae/internal/crypto/labelhash"
)

// Hashing messages many at a time gives what hashing them one by one does, whatever their
// lengths are, and leaves none of them behind.
func TestHashMessages(t *testing.T) {
	scratch := make([]byte, hashedAtOnce)
	for _, sizes := range [][]int{{0}, {0, 0}, {32}, {2048, 2040, 2049, 1}, {8174}, {8175}, {8179, 3}, {8184, 8184}, {8185}, {4096, 4096}, {65536, 1, 65536}, {2000, 2000, 80, 8, 9}} {
		var messages []Message
		want := labelhash.New("test")
		for i, n := range sizes {
			m := sequence(n)
			for k := range m {
				m[k] += byte(i) + 1
			}
			messages = append(messages, Message{Plaintext: m})
			want.Var(m)
		}
		if hashMessages(labelhash.Prefix(scratch[:0], "test"), messages) != want.Sum() {
			t.Errorf("sizes %v hash to something else", sizes)
		}
		for _, b := range scratch {
			if b != 0 {
				t.Fatalf("sizes %v leave plaintext behind", sizes)
			}
		}
	}
}
