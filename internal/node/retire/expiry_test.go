package retire

import (
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
)

const day = 24 * time.Hour

// expiringStore has objects of epoch 1 that expire so long after the first pass.
func expiringStore(name string, after time.Duration) storereport.Store {
	s := storereport.Store{Name: name, Verdict: storereport.LeftBehind, LeftBehind: 1}
	s.Epochs = []uint16{1}
	s.Expiries = map[uint16]int64{1: minuteOfTest(0).Add(after).UnixMilli()}
	return s
}

func TestEpochDrainsWhileItsObjectsExpire(t *testing.T) {
	logs, later := expiringStore("logs", 90*day), expiringStore("logs", 400*day)
	checked := logs
	checked.Expiries = nil
	failed := storereport.Store{Name: "traces", Verdict: storereport.Failed}
	type reports = [][]storereport.Store
	for name, c := range map[string]struct {
		reports        reports
		now            time.Duration
		exposed, trial bool
		drains         bool
		limit          time.Duration // beyond the usual one
	}{
		"before the date":              {reports: reports{{logs}}, now: 80 * day, drains: true, limit: 93 * day},
		"two days after it":            {reports: reports{{logs}}, now: 92 * day, drains: true, limit: 93 * day},
		"four days after it":           {reports: reports{{logs}}, now: 94 * day, limit: 93 * day},
		"a date that moves":            {reports: reports{{logs}, {later}}, now: 94 * day, limit: 93 * day},
		"the later of two stores":      {reports: reports{{expiringStore("traces", 10*day), logs}}, now: 80 * day, drains: true, limit: 93 * day},
		"beside a failed store":        {reports: reports{{logs, failed}}, now: day},
		"which then has a later date":  {reports: reports{{logs, failed}, {logs, expiringStore("traces", 200*day)}}, now: 100 * day, drains: true, limit: 203 * day},
		"a store fails later":          {reports: reports{{logs}, {logs, failed}}, now: day, limit: 93 * day},
		"a check without the dates":    {reports: reports{{logs}, {checked}}, now: day, limit: 93 * day},
		"a former member had it":       {reports: reports{{logs}}, now: day, exposed: true},
		"a client that is no reporter": {reports: reports{{logs}}, now: day, trial: true},
	} {
		s := newScene(t)
		s.k.cfg.Wall = func() time.Time { return minuteOfTest(0).Add(c.now) }
		for i, stores := range c.reports {
			p := shortPass(2*i, 2, stores...)
			p.trial = c.trial
			s.k.evidence.change(s.target.keyset, func(e *evidence) {
				e.Stores, _ = remember(e.Stores, p)
				e.Inventories = map[string]inventory{"app": e.Inventories["app"].after(p, nil)}
			})
		}

		retired := keysets.Status{Keyset: s.target.keyset, FormerMemberHad: c.exposed}
		retired.Epoch = 1
		retired.Serving = true
		retired.Destruction = &admin.Destruction{State: admin.DestructionPending}
		s.k.annotateExpiry(&retired)
		if got := retired.Destruction.State == admin.DestructionDraining; got != c.drains {
			t.Errorf("%s: got %v, want it to drain: %v", name, retired.Destruction, c.drains)
		}

		active := admin.KeysetInfo{Epoch: 2, Serving: true, AgeSeconds: int64(c.now.Seconds()), Rotation: &admin.Rotation{DestroyAfterSeconds: day.Seconds()}}
		got := admin.Lifetimes(&active, []admin.KeysetInfo{retired.KeysetInfo, active})[0].Limit - 3*day
		if got != c.limit {
			t.Errorf("%s: the age limit has grown by %v, want %v", name, got, c.limit)
		}
		if doubt := s.k.objectionsTo(s.target).Doubt; doubt == "" {
			t.Errorf("%s: nothing keeps the epoch", name)
		}
	}
}

func TestDestroySkipsADrainingEpoch(t *testing.T) {
	e := evidence{Stores: rememberAll(nil, shortPass(0, 2, expiringStore("logs", day)))}
	p := poll{t: 2, responses: []response{{observation: observation{Listing: &listing{Stores: e.listStores([]uint16{1})}}}}}
	uses := storesInUse(p, []uint16{1})
	if len(uses) != 1 || !uses[0].Certain || !strings.Contains(uses[0].Reason, "until they have expired") {
		t.Errorf("got %+v, want a skip until the objects have expired", uses)
	}
}
