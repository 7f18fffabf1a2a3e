package recrypt

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
)

// BenchmarkEncode shows how the time depends on the message. Of the 256 messages that repeat one
// byte 60,000 times, it encodes those whose blocks take the fewest and the most tries.
func BenchmarkEncode(b *testing.B) {
	const blocks = 2000
	coded := make([]byte, blocks*pointSize)

	tries := make([]int, 256)
	for value := range tries {
		Encode(coded[:pointSize], bytes.Repeat([]byte{byte(value)}, BlockSize))
		tries[value] = 1 + int(coded[0])>>1 + int(coded[31])<<7
	}

	for _, count := range []int{slices.Min(tries), slices.Max(tries)} {
		message := bytes.Repeat([]byte{byte(slices.Index(tries, count))}, blocks*BlockSize)
		b.Run(fmt.Sprint("tries=", count), func(b *testing.B) {
			for b.Loop() {
				Encode(coded, message)
			}
		})
	}
}
