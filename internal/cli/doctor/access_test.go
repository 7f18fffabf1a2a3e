package doctor

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
)

func TestAccessVersions(t *testing.T) {
	version := func(serial uint64, hash byte, signers ...string) *admin.AccessVersion {
		return &admin.AccessVersion{Serial: serial, Hash: config.Hash{hash}, Approvals: 2, Signers: signers}
	}
	off := func(s *admin.AccessStatus, nodes ...int) {
		for _, i := range nodes {
			s.Members[i] = admin.AccessMember{Name: s.Members[i].Name, State: admin.AccessOff, Counts: true}
		}
		s.Approvals = s.Members[0].Approvals
	}
	for name, c := range map[string]struct {
		change func(*admin.AccessStatus)
		want   string // in the only finding that is not ok
	}{
		"all agree": {func(*admin.AccessStatus) {}, ""},
		"a node is down": {func(s *admin.AccessStatus) {
			s.Members[3] = admin.AccessMember{Name: "n4", State: admin.AccessDown, Counts: true}
		}, ""},
		"a spare":                {func(s *admin.AccessStatus) { s.Members[0].State, s.Keysets = admin.AccessNotServing, 0 }, ""},
		"nobody has the setting": {func(s *admin.AccessStatus) { off(s, 0, 1, 2, 3) }, ""},
		"one claims a version":   {func(s *admin.AccessStatus) { off(s, 0, 1, 2) }, ""},
		"an overtaken approval":  {func(s *admin.AccessStatus) { s.Members[3].Waiting = version(8, 9, "n4") }, ""},
		"an unsigned approval":   {func(s *admin.AccessStatus) { s.Members[3].Waiting = version(9, 9) }, ""},
		"this one lacks it":      {func(s *admin.AccessStatus) { off(s, 0) }, "set access_approvals: 2"},
		"another lacks it":       {func(s *admin.AccessStatus) { off(s, 3) }, "n4 has no access_approvals"},
		"a rival":                {func(s *admin.AccessStatus) { s.Members[3].InForce = version(8, 2) }, "n4 has version 8 (02000000)"},
		"a waiting approval":     {func(s *admin.AccessStatus) { s.Members[1].Waiting = version(9, 3, "n2") }, "approved by n2; needs 1 more approval; another operator runs `tae-node access approve` "},
		"one that skips":         {func(s *admin.AccessStatus) { s.Members[1].Waiting = version(10, 3, "n2") }, "access approve --skip"},
		"a dropped approval": {func(s *admin.AccessStatus) {
			s.Dropped = &admin.DroppedApproval{Serial: 8, Hash: config.Hash{2}, BySerial: 8, ByHash: config.Hash{1}}
		},
			"(02000000) was dropped, since another file came into force as version 8 (01000000)"},
		"another number":        {func(s *admin.AccessStatus) { s.Members[2].Approvals = 3 }, "n3 has 3"},
		"unconfirmed":           {func(s *admin.AccessStatus) { s.Members[0].State, s.Unconfirmed = admin.AccessNotServing, true }, "serves no client"},
		"full disk":             {func(s *admin.AccessStatus) { s.Members[0].State, s.Unsaved = admin.AccessNotServing, "no space" }, "cannot be stored"},
		"an unreadable version": {func(s *admin.AccessStatus) { s.Members[0].Refused = 9 }, "upgrade the node"},
		"a lowered setting": {func(s *admin.AccessStatus) {
			s.HighestThreshold = 3
			for _, n := range s.Members {
				n.InForce.Approvals = 3
			}
		}, "set access_approvals to 3"},
		"a higher threshold":    {func(s *admin.AccessStatus) { s.HighestThreshold = 3 }, "set access_approvals to 3"},
		"one approver to spare": {func(s *admin.AccessStatus) { s.Members[3].Counts = false }, ""},
		"none to spare":         {func(s *admin.AccessStatus) { s.Members[2].Counts, s.Members[3].Counts = false, false }, "no approver to spare"},
		"too few approvers": {func(s *admin.AccessStatus) {
			s.Members[1].Counts, s.Members[2].Counts, s.Members[3].Counts = false, false, false
		}, "only those of n1 count"},
	} {
		s := &admin.AccessStatus{Node: "n1", Approvals: 2, Keysets: 1, HighestThreshold: 2}
		for _, node := range []string{"n1", "n2", "n3", "n4"} {
			s.Members = append(s.Members, admin.AccessMember{Name: node, State: admin.AccessServing, Counts: true, Approvals: 2, InForce: version(8, 1, "n1", "n2")})
		}
		c.change(s)
		r := new(Report)
		r.accessVersions(s)
		var got []string
		for _, f := range r.Findings {
			if f.Level != OK {
				got = append(got, f.Text+"; "+f.Advice())
			}
		}
		if want := min(1, len(c.want)); len(got) != want || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
