package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
)

func TestOutageIsConfirmed(t *testing.T) {
	const rechecks = int(serving.CompletionSpread / recheckPause)
	for _, c := range []struct {
		name      string
		confirmed bool          // by the previous probe
		firstLook time.Duration // how long that takes
		failing   int           // how many looks find a problem
		wantLooks int
		want      bool
	}{
		{"no problem", false, 0, 0, 1, false},
		{"passing problem", false, 0, 3, 4, false},
		{"passing problem behind a slow look", false, 2 * serving.CompletionSpread, 3, 4, false},
		{"new outage", false, 0, 100, 1 + rechecks, true},
		{"lasting outage", true, 0, 100, 1, true},
		{"ended outage", true, 0, 0, 1, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := &outage{confirmed: c.confirmed}
			looks, asks := 0, 0
			problems := o.confirm(func() []admin.Problem {
				if looks++; looks == 1 {
					time.Sleep(c.firstLook)
				}
				if looks > c.failing {
					return nil
				}
				return []admin.Problem{{Reason: "no quorum"}}
			}, func() { asks++ })
			if got := len(problems) > 0; got != c.want || o.confirmed != c.want || looks != c.wantLooks || asks != looks-1 {
				t.Errorf("%s: got %v after %d looks and %d requests, want %v after %d looks", c.name, problems, looks, asks, c.want, c.wantLooks)
			}
		})
	}
}
