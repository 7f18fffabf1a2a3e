package peer

import (
	"context"
	"maps"
	"testing"

	"github.com/tae/tae/protocol"
)

type settledMember struct {
	settled  map[[32]byte]bool
	requests int
}

func (m *settledMember) Call(_ context.Context, _ int, req []byte) ([]byte, error) {
	m.requests++
	return SettledAnswer(req[2:], m.settled), nil
}

func TestSettled(t *testing.T) {
	for count, requests := range map[int]int{0: 1, 3: 1, MaxSettled: 1, MaxSettled + 1: 2} {
		member := &settledMember{settled: map[[32]byte]bool{}}
		var digests [][32]byte
		for i := range count {
			digests = append(digests, [32]byte{byte(i), byte(i >> 8)})
			member.settled[digests[i]] = i%3 == 1
		}
		got, err := AskSettled(t.Context(), member, 1, digests)
		if err != nil || !maps.Equal(got, member.settled) || member.requests != requests {
			t.Errorf("%d digests took %d requests, and the result is right: %v; %v", count, member.requests, maps.Equal(got, member.settled), err)
		}
	}
	for _, size := range []int{1, 31, 33, 32 * (MaxSettled + 1)} {
		if _, err := protocol.OpenAnswer(SettledAnswer(make([]byte, size), nil)); !RefusedWith(err, protocol.CodeMalformed) {
			t.Errorf("a body of %d bytes: %v", size, err)
		}
	}
}
