package doctor

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestAdviceOnLostMembers(t *testing.T) {
	for name, c := range map[string]struct {
		suite  string
		fourth admin.NodeAnswer
		moves  bool
	}{
		"one":                   {"tae1", admin.NodeAnswer{Name: "n4"}, false},
		"two":                   {"tae1", admin.NodeAnswer{Name: "n4", Error: "unreachable"}, true},
		"beside a blocked one":  {"tae1", admin.NodeAnswer{Name: "n4", Error: "blocked", Kind: admin.KindBlocked}, true},
		"beside another's node": {"tae1", admin.NodeAnswer{Name: "n5", Error: "unreachable"}, false},
		"two under tae3":        {"tae3", admin.NodeAnswer{Name: "n4", Error: "unreachable"}, false},
	} {
		r, third := new(Report), admin.NodeAnswer{Name: "n3", Error: "unreachable"}
		r.silent(new(config.Cluster), third)
		r.severalLost([]admin.KeysetInfo{{Suite: c.suite, Kind: keystate.Active, Members: []string{"n1", "n2", "n3", "n4"}}}, []admin.NodeAnswer{third, c.fourth})
		if got := r.last().Remedy; strings.Contains(got, "Only two backups survive") != c.moves || strings.Contains(got, "cluster replace") == c.moves {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
