package doctor

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/audit/shipping"
)

func TestAuditShipping(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	ago := func(minutes time.Duration) time.Time { return now.Add(-minutes * time.Minute) }
	for name, c := range map[string]struct {
		status shipping.Status
		want   []Level
	}{
		"not set up":      {shipping.Status{Oldest: ago(9000)}, []Level{OK}},
		"all shipped":     {shipping.Status{SetUp: true}, []Level{OK}},
		"the usual delay": {shipping.Status{SetUp: true, Unshipped: ago(5)}, []Level{OK}},
		"stopped":         {shipping.Status{SetUp: true, Unshipped: ago(61)}, []Level{Warn}},
		"overtaken":       {shipping.Status{SetUp: true, Unshipped: ago(5), Break: errors.New("deleted")}, []Level{Warn}},
		"a recent break":  {shipping.Status{SetUp: true, Broken: ago(600)}, []Level{Warn}},
		"an old break":    {shipping.Status{SetUp: true, Broken: ago(1500)}, []Level{OK}},
	} {
		var r Report
		r.auditShipping(c.status, now)
		var got []Level
		for _, f := range r.Findings {
			got = append(got, f.Level)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %+v", name, r.Findings)
		}
	}
}
