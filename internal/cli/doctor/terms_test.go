package doctor

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/drift"
	"github.com/tae/tae/internal/node/admin"
)

func TestTerms(t *testing.T) {
	type keysets = map[string]config.KeysetTerms
	usual := config.KeysetTerms{Threshold: 2, Max: 50, PerDay: 20}
	spelled := config.KeysetTerms{Suite: "tae1", Threshold: 2, Modes: []string{"layered", "sealed"}, Max: 9, PerDay: 9}
	stricter := config.KeysetTerms{Threshold: 3, Max: 50, PerDay: 20}
	for name, c := range map[string]struct {
		own, other keysets
		level      Level // "" if there is no finding
		text       string
	}{
		"no terms at all":           {nil, nil, "", ""},
		"other quotas and spelling": {keysets{"t-*": usual}, keysets{"t-*": spelled}, OK, "here max 50, per_day 20; unknown on n3"},
		"a redundant entry":         {keysets{"t-*": usual}, keysets{"t-*": usual, "t-a*": usual}, OK, "t-* on n1, n2"},
		"missing here":              {nil, keysets{"t-*": usual}, Warn, "n1: no terms"},
		"missing there":             {keysets{"t-*": usual}, nil, Warn, "n2: no terms"},
		"another threshold":         {keysets{"t-*": usual}, keysets{"t-*": stricter}, Warn, "n2: suite tae1, threshold 3"},
		"a narrower entry":          {keysets{"t-*": usual}, keysets{"t-*": usual, "t-a*": stricter}, Warn, "under t-a*"},
	} {
		r := &Report{site: Site{Node: "n1"}}
		theirs := map[string]drift.Terms{"n2": drift.TermsOf(&config.Policy{Keysets: c.other})}
		r.terms(&config.Policy{Keysets: c.own}, []admin.NodeAnswer{{Name: "n2"}, {Name: "n3"}}, theirs)
		var last Finding
		if len(r.Findings) > 0 {
			last = r.Findings[len(r.Findings)-1]
		}
		if last.Level != c.level || !strings.Contains(last.Text, c.text) {
			t.Errorf("%s: got %+v", name, r.Findings)
		}
	}
}
