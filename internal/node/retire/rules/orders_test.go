package rules

import (
	"strings"
	"testing"
)

func TestJudgeOrders(t *testing.T) {
	for name, c := range map[string]struct {
		needed          int
		ordered, lacked string
		want            Verdict
	}{
		"no setting":                    {0, "", "", Enough},
		"enough":                        {3, "a b c", "", Enough},
		"too few":                       {3, "a b", "", TooFew},
		"the last came late":            {3, "a b c", "c d", Late},
		"the last was only silent":      {3, "a b c", "d", Enough},
		"a late one that is not needed": {3, "a b c d", "d", Enough},
	} {
		o := Orders{Needed: c.needed, Ordered: strings.Fields(c.ordered)}
		if got := o.Judge(strings.Fields(c.lacked)); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
