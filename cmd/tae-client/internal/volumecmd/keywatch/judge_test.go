package keywatch

import (
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/inner"
)

func TestTally(t *testing.T) {
	const destroyed = "destroyed by all members"
	for _, test := range []struct {
		states   string // of the volume's epoch, by node
		needsUse bool
		useErr   error
		want     condition
	}{
		{states: "active,active,starting,starting", want: usable},
		{states: "active,starting,starting,starting", want: unchecked},
		{states: "retired,retired,retired," + destroyed, want: usable},
		{states: "active,active,active,deleted", want: usable},
		{states: "closed,closed,deleted," + destroyed, want: erased},
		{states: "closed,retired,retired,retired", needsUse: true, want: usable},
		{states: "disabled,active,active,active", needsUse: true, want: usable},
		{states: "closed,closed,retired,starting", needsUse: true, useErr: client.ErrQuorum, want: unchecked},
		{states: "closed,closed,closed," + destroyed, needsUse: true, useErr: client.ErrEpoch, want: closed},
		{states: "closed,closed,closed,disabled", needsUse: true, useErr: client.ErrEpoch, want: closed},
		{states: "disabled,disabled,disabled,closed", needsUse: true, useErr: client.ErrDenied, want: disabled},
	} {
		s := survey{name: "orders", key: inner.VolumeKey{Keyset: "aa", Epoch: 2}}
		s.state.T = 2
		for state := range strings.SplitSeq(test.states, ",") {
			row := client.KeysetStatus{ID: "aa", Epoch: 2, State: state}
			// Neither a repeated row, nor another epoch or keyset, may count.
			rows := []client.KeysetStatus{row, row, {ID: "aa", Epoch: 1, State: "closed"}, {ID: "bb", Epoch: 2, State: "disabled"}}
			s.nodes = append(s.nodes, client.NodeStatus{Keysets: rows})
		}

		counted := s.tally()
		got := counted.withoutUse()
		if counted.needsUse() {
			got = counted.afterUse(test.useErr)
		}
		if counted.needsUse() != test.needsUse || got.condition != test.want {
			t.Errorf("%s: got use %t and condition %d, want %t and %d", test.states, counted.needsUse(), got.condition, test.needsUse, test.want)
		}
	}
}
