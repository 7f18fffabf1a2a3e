package operator

import (
	"slices"
	"testing"

	"github.com/tae/tae/internal/node/admin"
)

func TestLatestProposalOfEachMember(t *testing.T) {
	request := func(keyset, from, proposal string) admin.Request {
		return admin.Request{Approval: admin.Approval{Keyset: keyset, From: from, Proposal: proposal}}
	}
	repair, overtaken, rival := request("a", "n1", ""), request("a", "n1", "01"), request("a", "n2", "02")
	repeated, other := request("a", "n1", "03"), request("b", "n1", "04")

	got := Latest([]admin.Request{repair, overtaken, rival, repeated, other})
	if want := []admin.Request{repair, rival, repeated, other}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
