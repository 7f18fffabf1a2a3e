package lanes

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestGauge(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		first      time.Duration
		pause      time.Duration
		made, next time.Duration // of a second request, unless next is 0; made counts from the first note
		want       time.Duration
	}{
		"a short time is no queue":         {first: MinQueueing - 1},
		"a queue stands while it drains":   {first: 2000 * ms, pause: 2000 * ms, want: 2000 * ms},
		"and then lapses":                  {first: 2000 * ms, pause: 2001 * ms},
		"a short one stands for longer":    {first: 100 * ms, pause: minStanding, want: 100 * ms},
		"as any does in the end":           {first: time.Hour, pause: maxStanding + ms},
		"a longer time replaces it":        {first: 200 * ms, made: -ms, next: 300 * ms, want: 300 * ms},
		"so does that of a later request":  {first: 200 * ms, pause: 100 * ms, next: 100 * ms, want: 100 * ms},
		"but not one that was ended early": {first: 200 * ms, made: -100 * ms, next: 100 * ms, want: 200 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			var g Gauge
			noted := time.Now()
			g.Note(noted.Add(-c.first), c.first)
			time.Sleep(c.pause)
			if c.next > 0 {
				g.Note(noted.Add(c.made), c.next)
			}
			if got := g.Queueing(); got != c.want {
				t.Errorf("%s: %v, want %v", name, got, c.want)
			}
		})
	}
}
