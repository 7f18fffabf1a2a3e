package serving

import (
	"testing"
	"time"
)

func TestOutdated(t *testing.T) {
	done := time.Unix(1000, 0)
	early := done.Add(-time.Second)
	for name, c := range map[string]struct {
		reason           Reason
		asked, completed time.Time
		want             bool
	}{
		"a new keyset":        {Missing, early, done, true},
		"a new epoch":         {OtherEpoch, early, done, true},
		"within the spread":   {Waiting, done.Add(CompletionSpread - 1), done, true},
		"after the spread":    {Waiting, done.Add(CompletionSpread), done, false},
		"silent":              {Silent, early, done, false},
		"disabled":            {Disabled, early, done, false},
		"stalled":             {Stalled, early, done, false},
		"no known completion": {reason: Missing},
	} {
		if got := (Member{Reason: c.reason}).Outdated(c.asked, c.completed); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
