package bufpool

import (
	"bytes"
	"testing"
)

func TestBuffersAreClearedBeforeReuse(t *testing.T) {
	for shift := range maxShift + 2 {
		for _, n := range []int{1<<shift - 1, 1 << shift, 1<<shift + 1} {
			for range 3 {
				b := Get(n)
				whole := b[:cap(b)]
				if len(b) != n || bytes.Count(whole, []byte{0}) != len(whole) {
					t.Fatalf("Get(%d) returned %d bytes, or stale ones", n, len(b))
				}
				copy(whole, bytes.Repeat([]byte{0xff}, len(whole)))
				if Put(b[:n/2]); bytes.IndexByte(whole, 0xff) >= 0 {
					t.Fatalf("a buffer of %d bytes was not cleared", n)
				}
			}
		}
	}
}
