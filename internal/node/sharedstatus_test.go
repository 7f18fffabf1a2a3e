package node

import (
	"runtime"
	"slices"
	"testing"

	"github.com/tae/tae/protocol"
)

func TestRowsStayWhileTheirKeysetIsServedAsBefore(t *testing.T) {
	row := func(name string, id byte, epoch uint16) protocol.KeysetStatus {
		return protocol.KeysetStatus{Name: name, ID: protocol.KeysetID{id}, Epoch: epoch}
	}
	rows := []protocol.KeysetStatus{
		row("changed", 1, 1),
		row("never served", 2, 1),
		row("no longer served", 3, 1),
		row("same", 4, 1), row("same", 4, 2),
		row("two keysets", 5, 1), row("two keysets", 6, 1),
	}
	before := protocol.NewServer(1, nil, map[protocol.KeysetID]*protocol.ServedKeyset{{1}: {}, {3}: {}, {4}: {}, {5}: {}})
	after := before.WithKeyset(protocol.KeysetID{1}, new(protocol.ServedKeyset)).WithKeyset(protocol.KeysetID{3}, nil)

	m := rowsByName{}
	m.add(rows[3:], before)
	m.add(rows[:3], before)
	clear(m.all()) // statusResponse overwrites its rows
	if got := m.all(); !slices.Equal(got, rows) {
		t.Errorf("the rows are %v", got)
	}
	m.dropChanged(after)
	if got := m.all(); !slices.Equal(got, rows[3:5]) {
		t.Errorf("after the change, the rows are %v", got)
	}
	runtime.KeepAlive(before)
}
