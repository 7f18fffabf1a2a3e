package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/protocol"
)

// statusOf returns a status in which every keyset has epochs in these states.
func statusOf(keysets int, states ...string) *protocol.NodeStatus {
	s := new(protocol.NodeStatus)
	for i := range keysets {
		k := protocol.KeysetStatus{Name: fmt.Sprintf("tenant-%05d", i), Suite: protocol.SuiteTAE1, N: 3, T: 2, Attempt: 1}
		binary.BigEndian.PutUint32(k.ID[:], uint32(i))
		for _, state := range states {
			k.Epoch++
			k.State = state
			s.Keysets = append(s.Keysets, k)
		}
	}
	return s
}

func TestStatusResponse(t *testing.T) {
	destroyed := slices.Repeat([]string{keystate.Destroyed.String()}, 12)
	restored := keystate.NotServed.Because(strings.Repeat("x", 500))
	for name, c := range map[string]struct {
		keysets int
		states  []string
		want    []string // of each keyset
	}{
		"small":          {100, []string{"closed", "retired", "active"}, []string{"1 closed", "2 retired", "3 active"}},
		"70,000 epochs":  {5000, slices.Concat(destroyed, []string{"retired", "active; a note"}), []string{"13 retired", "14 active; a note"}},
		"deleted":        {2000, destroyed, []string{"12 destroyed by all members"}},
		"damaged epochs": {2000, slices.Concat([]string{"damaged: a", "damaged: b"}, destroyed, []string{"disabled"}), []string{"2 damaged: b", "14 destroyed by all members", "15 disabled"}},
		"restored":       {10_000, []string{restored, restored}, []string{"2 not served"}},
	} {
		s, err := protocol.ParseStatus(statusResponse(statusOf(c.keysets, c.states...)))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var got []string
		for _, k := range s.Keysets {
			got = append(got, fmt.Sprint(k.Epoch, " ", k.State))
		}
		if !slices.Equal(got, slices.Repeat(c.want, c.keysets)) {
			t.Errorf("%s: got %d rows, first %q; want %d times %q", name, len(got), got[:len(c.want)], c.keysets, c.want)
		}
	}
}

func TestStatusThatCannotFitIsRefused(t *testing.T) {
	_, err := protocol.ParseStatus(statusResponse(statusOf(1<<16, "active")))
	if refusal, ok := errors.AsType[*protocol.Refusal](err); !ok || refusal.Code != protocol.CodeTooLarge {
		t.Errorf("got %v, want a refusal as too large", err)
	}
}
