package audit

import (
	"strings"
	"testing"
	"time"
)

func TestEarlyEnd(t *testing.T) {
	at := func(minutes time.Duration) time.Time { return logsStart.Add(minutes * time.Minute) }
	r := &Report{Records: []*Record{{End: at(-500)}, {End: at(0)}, {End: at(-300)}}}
	for name, test := range map[string]struct {
		q    Query
		now  time.Time
		want string
	}{
		"an hour old":          {Query{}, at(60), ""},
		"older":                {Query{}, at(61), "before the period ends"},
		"a period that ended":  {Query{Until: at(60)}, at(900), ""},
		"one that ended later": {Query{Until: at(61)}, at(900), "before the period ends"},
		"until the future":     {Query{Until: at(900)}, at(5), ""},
		"since the last entry": {Query{Since: at(0)}, at(5), ""},
		"since after it":       {Query{Since: at(1)}, at(5), "before the period begins"},
		"since the future":     {Query{Since: at(6)}, at(5), ""},
	} {
		got := strings.Join(r.EarlyEnd(test.q, test.now), "")
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
