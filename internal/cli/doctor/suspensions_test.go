package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestPartlyDisabledKeyset(t *testing.T) {
	const on, off = keystate.Active, keystate.Disabled
	two, disabled := peersWith(on, off, off), admin.MemberUsage{Name: "n4", Disabled: true}
	const bothWays = "[keyset enable keyset disable]"
	for name, c := range map[string]struct {
		suite, required string
		others          []admin.NodeAnswer
		usage           admin.MemberUsage
		loss, remedies  string
	}{
		"two of four":          {"tae1", "*", two, disabled, "; encryptions fail", bothWays},
		"three of four":        {"tae1", "*", peersWith(off, off, off), disabled, "; decryptions and encryptions fail", bothWays},
		"checks not required":  {"tae1", "other", two, disabled, "; encryptions fail", bothWays},
		"tae3":                 {"tae3", "*", two, disabled, "still serves it", bothWays},
		"one awaits deletion":  {"tae1", "*", two, admin.MemberUsage{Name: "n4", Disabled: true, Deleting: true}, "fail", "[]"},
		"one is silent":        {"tae1", "*", two, admin.MemberUsage{Name: "n2", Error: "down"}, "fail", "[]"},
		"one beside a stalled": {"tae1", "*", peersWith(on, keystate.NotServed, off), disabled, "n4 has disabled or deleted it, but this node still serves it; encryptions fail", "[keyset enable]"},
		"one, without a loss":  {"tae1", "*", peersWith(on, on, off), disabled, "", "[]"},
	} {
		r := testSite.newReport()
		k := admin.KeysetInfo{ID: "01", Name: "k", Suite: c.suite, N: 4, T: 2, Epoch: 1, Kind: on, Members: []string{"n1", "n2", "n3", "n4"}}
		own := &admin.NodeStatus{Node: r.site.Node, Keysets: []admin.KeysetInfo{k}, RequireFullChecks: []string{c.required}}
		r.diagnose(process{status: own}, c.others)
		r.usages = map[string]*admin.Usage{"k": {Members: []admin.MemberUsage{c.usage}}}
		r.suspensions()
		var text string
		var remedies []string
		for _, f := range r.Findings {
			text += f.Text
			for _, remedy := range f.JSON().Remedies {
				remedies = append(remedies, commandName(remedy.Commands[0].Line))
			}
		}
		if !strings.HasSuffix(text, c.loss) || (text == "") != (c.loss == "") || fmt.Sprint(remedies) != c.remedies || r.Err() != nil {
			t.Errorf("%s: got %q with %v, want a warning that ends in %q, with %s", name, text, remedies, c.loss, c.remedies)
		}
	}
}

func TestOneMembersDeletionIsNotAdvised(t *testing.T) {
	for deleters, want := range []bool{false, false, true} {
		r := testSite.newReport()
		k := admin.KeysetInfo{ID: "01", Name: "k", N: 4, T: 2, Epoch: 1, Kind: keystate.Active, Members: []string{"n1", "n2", "n3", "n4"}}
		r.compare([]admin.KeysetInfo{k}, peersWith(keystate.Active, keystate.Disabled, keystate.Disabled))
		r.usages = map[string]*admin.Usage{"k": {Members: []admin.MemberUsage{
			{Name: "n2", Error: "down"},
			{Name: "n3", Disabled: true, Deleting: deleters > 0},
			{Name: "n4", Disabled: true, Deleting: deleters > 1},
		}}}
		r.suspensions()
		if got := printed(t, r); strings.Contains(got, "`delete`") != want {
			t.Errorf("%d members await the deletion: got %s, want advice to delete: %v", deleters, got, want)
		}
	}
}
