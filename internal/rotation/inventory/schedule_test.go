package inventory

import (
	"testing"
	"time"
)

func TestScheduleAfterPasses(t *testing.T) {
	const interval = 24 * time.Hour
	clean, failed := passResult{clean: true}, passResult{}
	cleanExtra, failedExtra := passResult{kind: extraPass, clean: true}, passResult{kind: extraPass}
	helpful := passResult{kind: extraPass, helped: true}

	for name, c := range map[string]struct {
		passes []passResult // a second apart
		after  time.Duration
		kind   passKind
	}{
		"clean":                             {[]passResult{clean}, interval, regularPass},
		"failing":                           {[]passResult{failed, failed, failed}, 4 * pollEvery, regularPass},
		"an extra pass postpones nothing":   {[]passResult{clean, cleanExtra}, interval - time.Second, regularPass},
		"a repeated extra pass is extra":    {[]passResult{clean, failedExtra, failedExtra}, 2 * pollEvery, extraPass},
		"help ends the long pauses":         {[]passResult{clean, failedExtra, failedExtra, failedExtra, failedExtra, helpful}, firstReadPause, extraPass},
		"a regular pass ends the extra one": {[]passResult{clean, failedExtra, clean}, interval, regularPass},
	} {
		var s schedule
		now := time.Unix(1e9, 0)
		for _, p := range c.passes {
			now = now.Add(time.Second)
			p.began, p.ended = now, now
			s.end(p, interval)
		}

		_, early := s.due(now.Add(c.after - 1))
		kind, due := s.due(now.Add(c.after))
		if early || !due || kind != c.kind {
			t.Errorf("%s: due early %v, on time %v, of kind %d", name, early, due, kind)
		}
	}
}
