package retire

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/usage"
)

func minuteOfTest(minute int) time.Time {
	return time.Unix(1e9, 0).Add(time.Duration(minute) * time.Minute)
}

// shortPass is passAt with a report that arrives a minute after the pass began.
func shortPass(minute int, epoch uint16, stores ...storereport.Store) pass {
	p := passAt(minute, epoch, stores...)
	p.now = minuteOfTest(minute + 1)
	return p
}

func storeWith(current uint64, place string) storereport.Store {
	s := storereport.Store{Name: "invoices", Verdict: storereport.Clean, Current: current, Steady: true}
	s.Place, s.Total = place, current
	return s
}

func TestStoresInUse(t *testing.T) {
	full, bare := storeWith(10, "a"), storeWith(1, "b")
	behind := storereport.Store{Name: "invoices", Verdict: storereport.LeftBehind, Current: 8, LeftBehind: 2, Details: storereport.Details{Epochs: []uint16{1}}}
	failed := storereport.Store{Name: "invoices", Verdict: storereport.Failed}
	unreadable := storereport.Store{Name: "invoices", Verdict: storereport.NotExamined, NotExamined: 1}
	odd := storereport.Store{Name: "invoices", Verdict: storereport.NotExamined, Current: 10, NotExamined: 1}
	other := storereport.Store{Name: "other", Verdict: storereport.Clean, Current: 1}
	first, clean := shortPass(0, 1, full), shortPass(10, 3, full)
	spool, bareSpool, drainedSpool := full, storeWith(0, "b"), storeWith(0, "a")
	spool.Steady, bareSpool.Steady, drainedSpool.Steady = false, false, false
	byAnother := func(found storereport.Store) pass {
		p := shortPass(10, 3, found)
		p.Reporter = "shop"
		return p
	}
	repeated := first
	repeated.now = minuteOfTest(15)
	rotation := func(client string, minute int) []usage.Entry {
		return []usage.Entry{{Epoch: 1, Client: client, RotatedOut: usage.Counter{Items: 10, Last: minuteOfTest(minute)}}}
	}
	// Each of the four members has served half of the requests.
	copying := func(reader, writer string, items uint64) []usage.Entry {
		return []usage.Entry{{Epoch: 1, Client: reader, Decrypted: usage.Counter{Items: items / 2}}, {Epoch: 3, Client: writer, Encrypted: usage.Counter{Items: items / 2}}}
	}
	type passes = []pass
	for name, c := range map[string]struct {
		passes  passes         // at n1 to n3; n4 is new
		at      map[int]passes // in place of those, by member from 0
		entries []usage.Entry
		old     bool // stored by 0.8.0
		want    string
	}{
		"never reported":                {},
		"no pass since":                 {passes: passes{first}, want: "skip [1 2]"},
		"no pass since an upgrade":      {passes: passes{first}, old: true, want: "skip [1 2]"},
		"only one member remembers":     {at: map[int]passes{2: {first}}, want: "skip [1 2]"},
		"a clean pass":                  {passes: passes{first, clean}},
		"a pass in the second epoch":    {passes: passes{first, shortPass(5, 2, full)}, want: "skip [2]"},
		"it was empty":                  {passes: passes{shortPass(0, 1, storeWith(0, "a"))}, want: "warn [1 2]"},
		"left behind":                   {passes: passes{first, shortPass(10, 3, behind)}, entries: rotation("app", 10), want: "skip [1]"},
		"failed beside another store":   {passes: passes{first, shortPass(10, 3, failed, other)}, entries: rotation("app", 10), want: "skip [1 2]"},
		"dropped from the inventory":    {passes: passes{first, shortPass(10, 3, other)}, entries: rotation("app", 10), want: "skip [1 2]"},
		"unmounted":                     {passes: passes{first, shortPass(10, 3, bare)}, at: map[int]passes{1: {shortPass(11, 3, bare)}, 2: {shortPass(11, 3, bare)}}, want: "skip [1 2]"},
		"unmounted, may be empty":       {passes: passes{shortPass(0, 1, spool), shortPass(10, 3, bareSpool)}, want: "warn [1 2]"},
		"drained, may be empty":         {passes: passes{shortPass(0, 1, spool), shortPass(10, 3, drainedSpool)}},
		"another reporter's pass":       {passes: passes{first, byAnother(full)}, entries: rotation("shop", 10), want: "warn [1 2]"},
		"over another place":            {passes: passes{first, byAnother(storeWith(10, "b"))}, entries: rotation("shop", 10), want: "skip [1 2]"},
		"unreadable":                    {passes: passes{first, shortPass(10, 3, unreadable)}, want: "skip [1 2]"},
		"rotated but for an odd item":   {passes: passes{first, shortPass(10, 3, odd)}, want: "warn [1 2]"},
		"one member missed the pass":    {passes: passes{first, clean}, at: map[int]passes{2: {first}}},
		"one member claims a pass":      {passes: passes{first}, at: map[int]passes{2: {first, clean}}, want: "skip [1 2]"},
		"rotated by hand":               {passes: passes{first}, entries: rotation("app", 5), want: "warn [1 2]"},
		"and the old report repeated":   {passes: passes{first, repeated}, entries: rotation("app", 5), want: "warn [1 2]"},
		"rotated before the last pass":  {passes: passes{first, shortPass(10, 3, behind)}, entries: rotation("shop", 5), want: "skip [1]"},
		"re-encrypted":                  {passes: passes{first}, entries: copying("shop", "shop", 10), want: "warn [1 2]"},
		"the rest re-encrypted":         {passes: passes{shortPass(10, 3, behind)}, entries: copying("shop", "shop", 2), want: "warn [1]"},
		"too few re-encrypted":          {passes: passes{first}, entries: copying("shop", "shop", 8), want: "skip [1 2]"},
		"one reads, and another writes": {passes: passes{first}, entries: copying("shop", "billing", 10), want: "skip [1 2]"},
	} {
		epochs := []uint16{1, 2}
		var p poll
		for member := range 4 {
			seen, differs := c.at[member]
			if !differs && member < 3 {
				seen = c.passes
			}
			e := evidence{Stores: rememberAll(nil, seen...)}
			for i := range e.Stores {
				if c.old {
					e.Stores[i].LastFound, e.Stores[i].Reported = nil, time.Time{}
				}
			}
			p.responses = append(p.responses, response{observation: observation{Entries: c.entries, Listing: &listing{Stores: e.listStores(epochs, c.entries)}}})
		}
		var got []string
		for _, use := range storesInUse(p, 2, epochs) {
			got = append(got, fmt.Sprint(map[bool]string{true: "skip ", false: "warn "}[use.Certain], use.Epochs))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestSuspension(t *testing.T) {
	full, empty := storeWith(10, "a"), storeWith(0, "a")
	first, second, clean := shortPass(0, 1, full), shortPass(5, 2, full), shortPass(10, 3, full)
	type passes = []pass
	for name, c := range map[string]struct {
		disabled int      // so many members have disabled the keyset
		seen     []passes // by member; the others have no report
		want     []uint16
	}{
		"enabled":                    {},
		"never reported":             {disabled: 4, want: []uint16{1, 2}},
		"disabled on one member":     {disabled: 1, want: []uint16{1, 2}},
		"no pass since":              {disabled: 4, seen: []passes{{first}, {first}}, want: []uint16{1, 2}},
		"empty while it was active":  {disabled: 4, seen: []passes{{shortPass(0, 1, empty)}, {shortPass(0, 1, empty)}}, want: []uint16{1, 2}},
		"a pass in the second epoch": {disabled: 4, seen: []passes{{first, second}, {first, second}}, want: []uint16{2}},
		"clean":                      {disabled: 4, seen: []passes{{first, clean}, {first, clean}}},
		"one member claims a pass":   {disabled: 4, seen: []passes{{clean}}, want: []uint16{1, 2}},
	} {
		epochs := []uint16{1, 2}
		p := poll{responses: []response{{err: errUnreachable}}}
		for member := range 4 {
			l := &listing{Disabled: member < c.disabled}
			if member < len(c.seen) {
				l.Stores = evidence{Stores: rememberAll(nil, c.seen[member]...)}.listStores(epochs, nil)
			}
			p.responses = append(p.responses, response{observation: observation{Listing: l}})
		}
		var got []uint16
		if s := suspension(p, 2, epochs, storesInUse(p, 2, epochs)); s != nil {
			got = s.Epochs
		}
		if fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: got the epochs %v, want %v", name, got, c.want)
		}
	}
}

func TestUseNamesTheMembersThatClaimIt(t *testing.T) {
	first, clean := shortPass(0, 1, storeWith(10, "a")), shortPass(10, 3, storeWith(10, "a"))
	listed := func(passes ...pass) []listedStore {
		return evidence{Stores: rememberAll(nil, passes...)}.listStores([]uint16{1}, nil)
	}
	honest, faulty := listed(first, clean), listed(first)
	faulty[0].Lost = true
	p := poll{responses: []response{
		{name: "n1", observation: observation{Listing: &listing{Stores: honest}}},
		{name: "n2", observation: observation{Listing: &listing{Stores: faulty}}},
		{name: "n3", observation: observation{Listing: &listing{Stores: honest}}},
	}}
	uses := storesInUse(p, 2, []uint16{1})
	if len(uses) != 1 || !strings.HasSuffix(uses[0].Remedy(), "forget-store` on n2") {
		t.Errorf("got %+v, want a remedy that names n2 alone", uses)
	}
}

func TestStoresBeyondTheListingAreAWarning(t *testing.T) {
	var e evidence
	for i := range maxListedStores + 1 {
		e.Stores = append(e.Stores, remembered{Reporter: "app", Name: fmt.Sprint("store ", i), needs: needs{From: 3}})
	}
	l := &listing{Stores: e.listStores([]uint16{1}, nil)}
	uses := storesInUse(poll{responses: []response{{observation: observation{Listing: l}}}}, 2, []uint16{1})
	if !l.valid() || len(uses) != 1 || uses[0].Name != overflowStore || uses[0].Certain {
		t.Errorf("got %+v, want one warning for the stores that were left out", uses)
	}
}

func TestReviewRemembersVanishedObjects(t *testing.T) {
	mayBeEmpty := func(objects uint64, place string) storereport.Store {
		s := storeWith(objects, place)
		s.Steady = false
		return s
	}
	full, bare, drained := mayBeEmpty(3, "a"), mayBeEmpty(0, "b"), mayBeEmpty(0, "a")
	for name, c := range map[string]struct {
		reports          []storereport.Store // the last is the review
		doubts, warnings int
	}{
		"unmounted":                 {reports: []storereport.Store{full, bare}, doubts: 1},
		"and passed over":           {reports: []storereport.Store{full, bare, bare, bare}, warnings: 1},
		"and mounted elsewhere":     {reports: []storereport.Store{full, bare, mayBeEmpty(0, "c"), bare}, warnings: 1},
		"and then allowed empty":    {reports: []storereport.Store{storeWith(3, "a"), storeWith(0, "b"), bare, bare}, warnings: 1},
		"mounted again and emptied": {reports: []storereport.Store{full, bare, drained}},
		"restored, then emptied":    {reports: []storereport.Store{full, bare, mayBeEmpty(3, "b"), bare}},
		"emptied in place":          {reports: []storereport.Store{full, drained, drained}},
		"without a place":           {reports: []storereport.Store{mayBeEmpty(3, ""), mayBeEmpty(0, "")}, warnings: 1},
	} {
		var stores []remembered
		last := len(c.reports) - 1
		for i, found := range c.reports[:last] {
			stores = rememberAll(stores, shortPass(2*i, 1, found))
		}
		doubts, warnings := reviewStores(stores, shortPass(2*last, 1, c.reports[last]), []uint16{1})
		if len(doubts) != c.doubts || len(warnings) != c.warnings {
			t.Errorf("%s: got the doubts %q and the warnings %q, want %d and %d", name, doubts, warnings, c.doubts, c.warnings)
		}
	}
}

func TestFrozenEvidenceWithCounts(t *testing.T) {
	frozen := fixture(t, "evidence-v1-counts.json")
	e, err := parseEvidence(frozen)
	must(t, err)
	if got, _ := json.Marshal(e); !bytes.Equal(got, frozen) {
		t.Errorf("got %s", got)
	}
	rotation := []usage.Entry{{Epoch: 1, Client: "shop", RotatedOut: usage.Counter{Items: 1, Last: minuteOfTest(2)}}}
	l := listing{Dir: "/var/lib/tae", Stores: e.listStores([]uint16{1, 2}, rotation)}
	if got, _ := json.Marshal(l); !bytes.Equal(got, fixture(t, "listing-stores.json")) || !l.valid() {
		t.Errorf("got %s", got)
	}
	for name, stores := range map[string][]listedStore{
		"a control character": {{Reporter: "app", Name: "\x1b[2J"}},
		"a command":           {{Reporter: "app; reboot", Name: "invoices"}},
		"too many":            slices.Repeat(l.Stores, maxListedStores+1),
	} {
		if (&listing{Stores: stores}).valid() {
			t.Errorf("%s is accepted", name)
		}
	}
}
