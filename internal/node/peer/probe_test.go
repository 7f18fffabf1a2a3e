package peer

import (
	"context"
	"errors"
	"testing"

	"github.com/tae/tae/protocol"
)

// statusMember responds with its status, or fails without one.
type statusMember struct{ status *protocol.NodeStatus }

func (m statusMember) Call(context.Context, int, []byte) ([]byte, error) {
	if m.status == nil {
		return nil, errors.New("unreachable")
	}
	return m.status.Append(nil), nil
}

func TestReprobeParsesOnlyAChange(t *testing.T) {
	member := statusMember{&protocol.NodeStatus{Keysets: []protocol.KeysetStatus{{Name: "a", State: "active"}}}}
	first := Probe(t.Context(), member, 1, "n1")
	if same := Reprobe(t.Context(), member, 1, "n1", first); first.Status == nil || same.Status != first.Status {
		t.Errorf("the same response is parsed again: %+v", same)
	}
	if silent := Reprobe(t.Context(), statusMember{}, 1, "n1", first); silent.Status != nil || !silent.Serving.Silent {
		t.Errorf("a silent node has a status: %+v", silent)
	}
	member.status.Keysets[0].State = "closed"
	if changed := Reprobe(t.Context(), member, 1, "n1", first); changed.Status.Keysets[0].State != "closed" {
		t.Errorf("the change is missed: %+v", changed.Status)
	}
}
