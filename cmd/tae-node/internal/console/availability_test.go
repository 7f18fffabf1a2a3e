package console

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// withTenants is healthyNode with further keysets, which follow orders in each status.
func withTenants(t *testing.T, names ...string) *doctor.Observation {
	o := healthyNode(t)
	for _, name := range names {
		k := o.Status.Keysets[0]
		k.Name, k.ID = name, name
		o.Status.Keysets = append(o.Status.Keysets, k)
		for i := range o.Others {
			o.Others[i].Keysets = append(o.Others[i].Keysets, admin.KeysetState{ID: name, Epoch: k.Epoch, Kind: keystate.Active})
		}
	}
	return o
}

// listed returns the keysets in the overview's table.
func listed(page string) (names []string) {
	for _, match := range regexp.MustCompile(`"row"><a href="keyset\?name=([^"]*)`).FindAllStringSubmatch(page, -1) {
		names = append(names, match[1])
	}
	return names
}

func TestReadsAndWrites(t *testing.T) {
	// A letter is the state of a member, from n1 on: it serves, has disabled the keyset, is deleting it
	// (x), will follow a deletion, is silent (-), or is at a later epoch.
	for _, c := range []struct{ members, suite, reads, writes, disabledOn, headline string }{
		{"ssss", "tae1", "work", "work", "", "Healthy"},
		{"sdss", "tae1", "work", "work", "n2", "Degraded"},
		{"sdds", "tae1", "work", "fail", "n2 n3", "Writes fail for 1 disabled keyset"},
		{"sddd", "tae1", "fail", "fail", "n2 n3 n4", "Reads and writes fail for 1 disabled keyset"},
		{"dddd", "tae1", "fail", "fail", "n1 n2 n3 n4", "Serving, with 1 keyset disabled"},
		{"dsss", "tae1", "work", "work", "n1", "Degraded"},
		{"ddds", "tae1", "fail", "fail", "n1 n2 n3", "Reads and writes fail for 1 disabled keyset"},
		{"sdds", "tae3", "work", "work", "n2 n3", "Degraded"},
		{"xdds", "tae1", "fail", "fail", "n1 n2 n3", "Serving, with 1 keyset disabled"},
		{"fddd", "tae1", "fail", "fail", "n2 n3 n4", "Serving, with 1 keyset disabled"},
		{"sds-", "tae1", "work", "fail", "n2", "Cannot encrypt"},
		{"s---", "tae1", "fail", "fail", "", "Keysets unavailable"},
		{"slll", "tae1", "unknown", "unknown", "", "Keysets unavailable"},
	} {
		o := healthyNode(t)
		k := &o.Status.Keysets[0]
		k.Suite, k.N, k.Members = c.suite, 4, []string{"n1", "n2", "n3", "n4"}
		k.Disabled = c.members[0] == 'd' || c.members[0] == 'x'
		k.WillFollow = c.members[0] == 'f'
		if c.members[0] == 'x' {
			k.Deletion = &admin.Destruction{State: admin.DestructionScheduled}
		}
		o.Others = nil
		for i, state := range c.members[1:] {
			peer := admin.NodeAnswer{Name: k.Members[i+1], Keysets: []admin.KeysetState{{ID: k.ID, Epoch: k.Epoch, Kind: keystate.Active}}}
			switch state {
			case 'd':
				peer.Keysets[0].Kind = keystate.Disabled
			case 'l':
				peer.Keysets[0].Epoch++
			case '-':
				peer.Keysets, peer.Error = nil, "no response"
			}
			o.Others = append(o.Others, peer)
		}
		s := showing(t, o)
		pages(s)(t, "", "<title>"+c.headline+" · n1")
		row := s.source.get().keysets[0]
		got := []string{row.Reads.Text, row.Writes.Text, strings.Join(row.DisabledOn, " ")}
		if want := []string{c.reads, c.writes, c.disabledOn}; !slices.Equal(got, want) {
			t.Errorf("%s under %s: got %q, want %q", c.members, c.suite, got, want)
		}
	}
}

func TestDeletionsStayOnALongList(t *testing.T) {
	var names []string
	for i := range 2 * maxRows {
		names = append(names, fmt.Sprint("tenant-", i+1))
	}
	o := withTenants(t, names...)
	o.Others[1] = admin.NodeAnswer{Name: "n3", Error: "no response"} // every keyset gets a warning
	o.Status.Keysets[150].Disabled = true
	o.Status.Keysets[150].Deletion = &admin.Destruction{State: admin.DestructionScheduled}
	o.Status.Keysets[160].Kind = keystate.Damaged
	o.Others[0].Keysets[170].Kind = keystate.Disabled
	got := listed(pages(showing(t, o))(t, "", "deletion scheduled"))[:5]
	if want := []string{"tenant-160", "tenant-170", "tenant-150", "orders", "tenant-1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	o = withTenants(t, names...)
	o.Others[0].Keysets[170].Kind = keystate.Disabled
	o.Others[1].Keysets[170].Kind = keystate.Disabled
	if got := listed(pages(showing(t, o))(t, ""))[0]; got != "tenant-170" {
		t.Errorf("got %s first, want tenant-170, which the other members have disabled", got)
	}
}

func TestKeysetPageGivesNoAllClearWithoutQuorum(t *testing.T) {
	o := healthyNode(t)
	o.Others = nil
	if page := pages(showing(t, o))(t, "keyset?name=orders", "no quorum", "Not every member serves"); strings.Contains(page, "no approvals") {
		t.Error("the page says that no check has failed")
	}
	o.Findings = []doctor.Finding{{Level: doctor.Fail, Check: "node n2", Text: "n2 is down"}, {Level: doctor.Fail, Check: "node n9", Text: "n9 is down"}}
	if page := pages(showing(t, o))(t, "keyset?name=orders", "n2 is down"); strings.Contains(page, "n9 is down") {
		t.Error("the page lists a node that is no member")
	}
}
