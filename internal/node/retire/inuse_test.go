package retire

import (
	"encoding/json"
	"fmt"
	"reflect"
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
	behindInPlace := behind
	behindInPlace.Place = "a"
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
	besideConfigured := byAnother(full)
	besideConfigured.configured = []string{"app"}
	gone := storereport.Store{Name: "invoices", Verdict: storereport.Clean, Gone: true}
	type passes = []pass
	for name, c := range map[string]struct {
		passes passes         // at n1 to n3; n4 is new
		at     map[int]passes // in place of those, by member from 0
		want   string
	}{
		"never reported":                        {},
		"no pass since":                         {passes: passes{first}, want: "skip [1 2]"},
		"only one member remembers":             {at: map[int]passes{2: {first}}, want: "skip [1 2]"},
		"a clean pass":                          {passes: passes{first, clean}},
		"a pass in the second epoch":            {passes: passes{first, shortPass(5, 2, full)}, want: "skip [2]"},
		"it was empty":                          {passes: passes{shortPass(0, 1, storeWith(0, "a"))}, want: "skip [1 2]"},
		"left behind":                           {passes: passes{first, shortPass(10, 3, behind)}, want: "skip [1]"},
		"failed beside another store":           {passes: passes{first, shortPass(10, 3, failed, other)}, want: "skip [1 2]"},
		"dropped from the inventory":            {passes: passes{first, shortPass(10, 3, other)}, want: "skip [1 2]"},
		"gone":                                  {passes: passes{first, shortPass(10, 1, gone)}},
		"gone, and then dropped":                {passes: passes{first, shortPass(5, 1, gone), shortPass(10, 3, other)}},
		"gone, and then back":                   {passes: passes{first, shortPass(5, 1, gone), shortPass(10, 2, full)}, want: "skip [2]"},
		"gone, while another has objects there": {passes: passes{first, byAnother(behindInPlace), shortPass(20, 3, gone)}, want: "skip [1]"},
		"unmounted":                             {passes: passes{first, shortPass(10, 3, bare)}, at: map[int]passes{1: {shortPass(11, 3, bare)}, 2: {shortPass(11, 3, bare)}}, want: "skip [1 2]"},
		"unmounted, may be empty":               {passes: passes{shortPass(0, 1, spool), shortPass(10, 3, bareSpool)}, want: "warn [1 2]"},
		"drained, may be empty":                 {passes: passes{shortPass(0, 1, spool), shortPass(10, 3, drainedSpool)}},
		"another reporter's pass":               {passes: passes{first, byAnother(full)}},
		"after objects were found":              {passes: passes{shortPass(0, 3, behindInPlace), byAnother(full)}},
		"by a configured reporter":              {passes: passes{shortPass(0, 3, behindInPlace), besideConfigured}, want: "skip [1]"},
		"over another place":                    {passes: passes{first, byAnother(storeWith(10, "b"))}, want: "skip [1 2]"},
		"before objects were found":             {passes: passes{byAnother(full), shortPass(20, 3, behindInPlace)}, want: "skip [1]"},
		"unreadable":                            {passes: passes{first, shortPass(10, 3, unreadable)}, want: "skip [1 2]"},
		"rotated but for an odd item":           {passes: passes{first, shortPass(10, 3, odd)}, want: "skip [1 2]"},
		"one member missed the pass":            {passes: passes{first, clean}, at: map[int]passes{2: {first}}},
		"one member claims a pass":              {passes: passes{first}, at: map[int]passes{2: {first, clean}}, want: "skip [1 2]"},
	} {
		epochs := []uint16{1, 2}
		p := poll{t: 2}
		for member := range 4 {
			seen, differs := c.at[member]
			if !differs && member < 3 {
				seen = c.passes
			}
			e := evidence{Stores: rememberAll(nil, seen...)}
			p.responses = append(p.responses, response{observation: observation{Listing: &listing{Stores: e.listStores(epochs)}}})
		}
		var got []string
		for _, use := range storesInUse(p, epochs) {
			got = append(got, fmt.Sprint(map[bool]string{true: "skip ", false: "warn "}[use.Certain], use.Epochs))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// The poll is that of n1, at 2 of 4. Epoch 3 is active, and app has written in epoch 1.
func TestJudgeUse(t *testing.T) {
	one := usage.Counter{Items: 1}
	wrote := func(m *response, entry usage.Entry) {
		m.Entries = append(m.Entries, entry)
		record := usage.Record{Entries: m.Entries}
		m.Writers, m.Rotators = record.Writers(usage.AllEpochs), record.Rotators(usage.AllEpochs)
	}
	reported := func(epoch uint16, members ...int) func([]response) {
		return func(all []response) {
			e := evidence{Stores: rememberAll(nil, shortPass(0, epoch, storeWith(10, "a")))}
			e.Inventories = map[string]inventory{"app": {Epoch: epoch, Writers: []string{"app"}, Transient: []string{"ci"}, Workers: []string{"worker"}}}
			for _, i := range members {
				all[i].Listing.Stores = e.listStores([]uint16{1, 2})
				all[i].Listing.Inventories, all[i].Listing.Rotators = e.listInventories()
			}
		}
	}
	atN4 := func(entry usage.Entry) func([]response) { return func(all []response) { wrote(&all[3], entry) } }
	clean := reported(3, 0, 1, 2, 3)
	billing := atN4(usage.Entry{Epoch: 1, Client: "billing", Encrypted: one})
	disabled := func(all []response) { all[2].Listing.Disabled = true }
	restored := func(i int) func([]response) { return func(all []response) { all[i].Witness = usage.Witness{} } }
	silent := func(i int) func([]response) { return func(all []response) { all[i] = response{err: errUnreachable} } }
	lacksFirst := func(i int) func([]response) { return func(all []response) { all[i].Listing.Epochs = []uint16{2, 3} } }
	waits := func(i int, state waitState, ignored ...uint16) func([]response) {
		return func(all []response) {
			all[i].Listing.Waits = []listedWait{{Epoch: 1, State: state}}
			all[i].Listing.IgnoreStores = ignored
		}
	}
	namesWorker := func(all []response) { all[3].Listing.Rotators = []string{"billing"} }
	vanished := func(all []response) { all[0].Listing.Stores[0].Vanished = true }
	foundInSecond := func(all []response) {
		found := storereport.Store{Name: "invoices", Verdict: storereport.LeftBehind, LeftBehind: 1, Details: storereport.Details{Epochs: []uint16{2}}}
		all[0].Listing.Stores = evidence{Stores: rememberAll(nil, shortPass(10, 3, found))}.listStores([]uint16{1, 2})
	}
	billingReports := func(epoch uint16, gone bool) func([]response) {
		return func(all []response) {
			p := shortPass(0, epoch, storereport.Store{Name: "bills", Writers: []string{"billing"}, Verdict: storereport.Clean, Gone: gone})
			listed, _ := evidence{Inventories: map[string]inventory{"billing": inventory{}.after(p, nil)}}.listInventories()
			all[0].Listing.Inventories = append(all[0].Listing.Inventories, listed...)
		}
	}

	type steps = []func([]response)
	for name, c := range map[string]struct {
		steps steps
		want  string
	}{
		"no pass":                         {nil, "unvisited [1] [app]"},
		"no pass, and no writer left":     {steps{func(all []response) { all[2].Writers = nil }}, "unvisited [1] []"},
		"a rotation by hand":              {steps{atN4(usage.Entry{Epoch: 1, Client: "app", RotatedOut: one})}, "unvisited [1] [app]"},
		"a rotation into the second":      {steps{atN4(usage.Entry{Epoch: 2, Client: "app", RotatedIn: one})}, "unvisited [1 2] [app]"},
		"one record is lost":              {steps{restored(1)}, "unvisited [1] [app]"},
		"two records are lost":            {steps{restored(1), restored(2)}, "unvisited [1 2] [app]"},
		"a clean pass":                    {steps{clean}, ""},
		"a pass before the last write":    {steps{reported(1, 0, 1, 2, 3)}, "in use [1]"},
		"objects that no record shows":    {steps{clean, foundInSecond}, "in use [2]"},
		"only this node has the report":   {steps{reported(3, 0)}, ""},
		"t others have it":                {steps{reported(3, 1, 2)}, ""},
		"one other has it":                {steps{reported(3, 3)}, "unvisited [1] [app]"},
		"an unlisted writer":              {steps{clean, billing}, "unvisited [1] [billing]"},
		"which was dismissed":             {steps{clean, billing, func(all []response) { all[3].Writers = nil }}, ""},
		"which another reporter lists":    {steps{clean, billing, billingReports(3, false)}, ""},
		"but before its last write":       {steps{clean, billing, billingReports(1, false)}, "unvisited [1] [billing]"},
		"but only for a gone store":       {steps{clean, billing, billingReports(3, true)}, "unvisited [1] [billing]"},
		"one of the active epoch":         {steps{clean, atN4(usage.Entry{Epoch: 3, Client: "billing", Encrypted: one})}, ""},
		"one of a destroyed epoch":        {steps{clean, atN4(usage.Entry{Client: "billing", Encrypted: one})}, "unvisited [1] [billing]"},
		"a transient writer":              {steps{clean, atN4(usage.Entry{Epoch: 1, Client: "ci", Encrypted: one})}, ""},
		"an unlisted rotator":             {steps{clean, atN4(usage.Entry{Epoch: 1, Client: "billing", RotatedIn: one})}, "unvisited [1] [billing]"},
		"a worker":                        {steps{clean, atN4(usage.Entry{Epoch: 1, Client: "worker", RotatedIn: one})}, ""},
		"one that one member names":       {steps{clean, atN4(usage.Entry{Epoch: 1, Client: "billing", RotatedIn: one}), namesWorker}, "unvisited [1] [billing]"},
		"one member is silent":            {steps{clean, silent(3)}, ""},
		"t members are":                   {steps{clean, silent(1), silent(3)}, "unvisited [1 2] []"},
		"a pass after one lost record":    {steps{clean, restored(1)}, ""},
		"a pass after two":                {steps{clean, restored(1), restored(2)}, "unvisited [1 2] []"},
		"of which one is acknowledged":    {steps{clean, restored(1), restored(2), func(all []response) { all[2].FromEpoch = 1 }}, ""},
		"one is lost, one silent":         {steps{clean, restored(1), silent(3)}, "unvisited [1 2] []"},
		"two members lack the epoch":      {steps{lacksFirst(1), lacksFirst(2)}, "unvisited [1] [app]"},
		"all others do":                   {steps{lacksFirst(1), lacksFirst(2), lacksFirst(3)}, ""},
		"this node waits":                 {steps{waits(0, waitRuns)}, ""},
		"also after ignoring the stores":  {steps{waits(0, waitRuns, 1)}, ""},
		"t others wait":                   {steps{waits(1, waitRuns), waits(2, waitRuns)}, ""},
		"one other waits":                 {steps{waits(1, waitRuns)}, "unvisited [1] [app]"},
		"they have ignored the stores":    {steps{waits(1, waitRuns, 1), waits(2, waitRuns, 1)}, "unvisited [1] [app]"},
		"their waits are held":            {steps{waits(1, waitHeld), waits(2, waitHeld)}, "unvisited [1] [app]"},
		"they wait, but a store needs it": {steps{waits(1, waitRuns), waits(2, waitRuns), reported(1, 0, 1, 2, 3)}, "in use [1]"},
		"disabled without a pass":         {steps{disabled}, "unvisited [1] [app], suspended [1]"},
		"disabled after an early pass":    {steps{disabled, reported(1, 0)}, "in use [1], suspended [1]"},
		"disabled after a clean pass":     {steps{disabled, clean}, ""},
		"disabled, and objects vanished":  {steps{disabled, clean, vanished}, "in use [1], suspended [1]"},
	} {
		p := poll{n: 4, t: 2}
		for i := range p.n {
			m := response{key: fmt.Sprint("n", i+1), observation: observation{Listing: new(listing)}}
			m.Witness = usage.Witness{FromEpoch: 1, N: p.n, T: p.t}
			p.responses = append(p.responses, m)
		}
		wrote(&p.responses[2], usage.Entry{Epoch: 1, Client: "app", Encrypted: one})
		for _, step := range c.steps {
			step(p.responses)
		}

		use := judgeUse(p, "n1", []uint16{1, 2})
		var got []string
		for _, store := range use.InUse {
			got = append(got, fmt.Sprint("in use ", store.Epochs))
		}
		if len(use.Unvisited) > 0 {
			got = append(got, fmt.Sprint("unvisited ", use.Unvisited, use.UnlistedWriters))
		}
		if use.Suspended != nil {
			got = append(got, fmt.Sprint("suspended ", use.Suspended.Epochs))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestUseNamesTheMembersThatClaimIt(t *testing.T) {
	first, clean := shortPass(0, 1, storeWith(10, "a")), shortPass(10, 3, storeWith(10, "a"))
	listed := func(passes ...pass) []listedStore {
		return evidence{Stores: rememberAll(nil, passes...)}.listStores([]uint16{1})
	}
	honest, faulty := listed(first, clean), listed(first)
	faulty[0].Lost = true
	p := poll{t: 2, responses: []response{
		{name: "n1", observation: observation{Listing: &listing{Stores: honest}}},
		{name: "n2", observation: observation{Listing: &listing{Stores: faulty}}},
		{name: "n3", observation: observation{Listing: &listing{Stores: honest}}},
	}}
	uses := storesInUse(p, []uint16{1})
	if len(uses) != 1 || !strings.HasSuffix(uses[0].Remedy(), "forget-store` on n2") {
		t.Errorf("got %+v, want a remedy that names n2 alone", uses)
	}
}

func TestStoresBeyondTheListingStillCount(t *testing.T) {
	for _, unclean := range []int{0, 1, maxListedStores + 1} {
		var e evidence
		for i := range maxListedStores + 1 {
			e.Stores = append(e.Stores, remembered{Reporter: "app", Name: fmt.Sprint("store ", i), needs: needs{From: 3}})
		}
		for i := range unclean {
			e.Stores[maxListedStores-i].From = 1
		}

		l := &listing{Stores: e.listStores([]uint16{1})}
		uses := storesInUse(poll{t: 2, responses: []response{{observation: observation{Listing: l}}}}, []uint16{1})
		if want := min(unclean, maxListedStores); !l.valid() || len(uses) != want {
			t.Errorf("%d stores need the epoch: got %d entries, want %d", unclean, len(uses), want)
		}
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
	e, err := parseEvidence(fixture(t, "evidence-v1-counts.json"))
	must(t, err)
	l := listing{Dir: "/var/lib/tae", Stores: e.listStores([]uint16{1, 2})}
	var frozen listing
	must(t, json.Unmarshal(fixture(t, "listing-stores.json"), &frozen))
	if !reflect.DeepEqual(l, frozen) || !l.valid() {
		t.Errorf("got %+v, want %+v", l, frozen)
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
