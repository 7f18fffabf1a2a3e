package peer

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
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

func TestProbeKeepsRowsInAnyOrder(t *testing.T) {
	status := new(protocol.NodeStatus)
	var entries []serving.Entry
	for i, id := range []protocol.KeysetID{{}, {}, {1}, {}, {2}, {2}, {1}, {1}, {}} {
		state := []keystate.State{keystate.Active, keystate.Active, keystate.Retired}[i%3]
		status.Keysets = append(status.Keysets, protocol.KeysetStatus{ID: id, Name: id.String()[:2*id[0]], Epoch: uint16(i), State: state.String()})
		entries = append(entries, serving.Entry{Epoch: serving.Epoch{Keyset: id.String(), Number: i}, State: state, Text: state.String()})
	}
	want := serving.NewReport("", entries)
	got := Probe(t.Context(), statusMember{status}, 1, "")
	if !reflect.DeepEqual(got.Status, status) || !reflect.DeepEqual(got.Serving, want) {
		t.Errorf("the status is %+v, and its entries are %+v", got.Status, got.Serving)
	}
}

// During a chore, each node sends a changed status to each other node every few seconds.
func TestStatusOfManyKeysetsAllocatesLittle(t *testing.T) {
	const keysets = 200
	status := new(protocol.NodeStatus)
	for i := range keysets {
		for _, state := range []string{"destroyed", "retired", "retired", "active"} {
			status.Keysets = append(status.Keysets, protocol.KeysetStatus{ID: protocol.KeysetID{byte(i)}, Name: fmt.Sprint("tenant-", i), State: state})
		}
	}
	each := testing.AllocsPerRun(3, func() { Probe(t.Context(), statusMember{status}, 1, "n1") }) / keysets
	if each > 12 {
		t.Errorf("encoding and parsing a status take %.1f allocations for each keyset", each)
	}
}
