package retire

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/usage"
)

func TestRestartOrdersNoUnattendedWait(t *testing.T) {
	for name, c := range map[string]struct{ ordered, turnedOff, restarts bool }{
		"unattended":             {restarts: true},
		"unattended, turned off": {turnedOff: true},
		"ordered":                {ordered: true, restarts: true},
		"ordered, turned off":    {ordered: true, turnedOff: true, restarts: true},
	} {
		inScene(t, name, func(s *scene) {
			if c.ordered {
				must(s.t, s.k.Schedule(s.t.Context(), "orders", 1, admin.Erasure{After: time.Hour}))
			} else if !s.start() {
				s.t.Fatal("no wait has begun")
			}
			s.peer.Client = "app"
			s.peer.Holding = usage.Counter{Items: 1, Last: time.Now()}
			s.review()
			s.wantReason("used by client app")
			if c.turnedOff {
				s.k.cfg.Rotation = config.Rotation{}
			}

			offered := s.k.describe("orders", s.target).HeldWaitSeconds > 0
			err := s.k.Schedule(s.t.Context(), "orders", 1, admin.Erasure{After: time.Hour, Restart: true})
			got := s.k.schedules.get(s.target)
			if offered != c.restarts || (err == nil) != c.restarts || got.held() == c.restarts || got.Unattended == c.ordered {
				s.t.Errorf("offered: %t; got %v and %+v", offered, err, got)
			}

			// The first review sees the wait end, and the second has a report from after that.
			for range 2 {
				s.pass(2 * time.Hour)
				s.review()
			}
			if s.destroyed != c.restarts {
				s.t.Errorf("destroyed: %t, with %v", s.destroyed, s.k.describe("orders", s.target))
			}
		})
	}
}
