package checks

import (
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

func TestVerdictOf(t *testing.T) {
	outvoted1 := protocol.Dispute{Holders: dprf.SetOf(1, 2, 3), Liars: dprf.SetOf(1)}
	outvoted4 := protocol.Dispute{Holders: dprf.SetOf(2, 3, 4), Liars: dprf.SetOf(4)}
	tieWith1 := protocol.Dispute{Holders: dprf.SetOf(1, 2)}
	tieWithout1 := protocol.Dispute{Holders: dprf.SetOf(2, 3)}

	for _, test := range []struct {
		name     string
		disputes []protocol.Dispute
		want     verdict
	}{
		{"no dispute", nil, verdict{}},
		{"one node is outvoted", []protocol.Dispute{outvoted1}, verdict{excluded: dprf.SetOf(1)}},
		{"two nodes are outvoted", []protocol.Dispute{outvoted1, outvoted4}, verdict{excluded: dprf.SetOf(1, 4)}},
		{"a tie", []protocol.Dispute{tieWith1}, verdict{unresolved: true}},
		{"a later proof explains a tie", []protocol.Dispute{tieWith1, outvoted1}, verdict{excluded: dprf.SetOf(1)}},
		{"a tie among other nodes", []protocol.Dispute{tieWithout1, outvoted1}, verdict{excluded: dprf.SetOf(1), unresolved: true}},
	} {
		got := verdictOf(&protocol.DisputeError{Disputes: test.disputes})
		if got != test.want {
			t.Errorf("%s: got %+v, want %+v", test.name, got, test.want)
		}
	}
}
