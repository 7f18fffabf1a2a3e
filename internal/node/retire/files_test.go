package retire

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
)

var frozenKeyset = protocol.KeysetID{1}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fixture(t testing.TB, name string) []byte {
	b, err := os.ReadFile("testdata/" + name)
	must(t, err)
	return b
}

func openFrozen(t *testing.T) *Keeper {
	sealer, err := store.NewSealer(disk.NewSim(), secret.New([]byte("p")), store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1})
	must(t, err)
	must(t, sealer.FS().MkdirAll(usage.Dir, 0o700))
	must(t, sealer.Write(usage.Dir+"/"+frozenKeyset.String(), secret.New(fixture(t, "usage-v1.json"))))
	must(t, sealer.Write(ScheduleFile, secret.New(fixture(t, "schedules-v1.json"))))
	must(t, store.Mark(sealer))
	k, err := Open(Config{
		Records: sealer.Records(), Logger: zap.NewNop(), Wall: func() time.Time { return time.Date(2026, 1, 6, 0, 0, 0, 0, time.UTC) },
		Archives: func() bool { return false }, Recalling: func(protocol.KeysetID) bool { return false },
	})
	must(t, err)
	return k
}

func TestFrozenFormats(t *testing.T) {
	k := openFrozen(t)
	must(t, k.schedules.save())
	schedules, err := k.cfg.Records.Read(ScheduleFile)
	must(t, err)
	o, err := k.observe(target{frozenKeyset, 1}, forWait)
	must(t, err)
	record, _ := json.Marshal(k.Usage.Record(frozenKeyset))
	observed, _ := json.Marshal(o)
	for name, got := range map[string][]byte{"schedules-v1.json": schedules.Expose(), "usage-v1.json": record, "observation.json": observed} {
		if !bytes.Equal(got, fixture(t, name)) {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestFrozenCancellation(t *testing.T) {
	frozen, ss := fixture(t, "schedules-v1-cancelled.json"), openFrozen(t).schedules
	if !ss.decode(frozen) || !ss.cancelled(target{frozenKeyset, usage.AllEpochs}) {
		t.Fatal("the cancellation was not read")
	}
	must(t, ss.save())
	got, err := ss.records.Read(ScheduleFile)
	if err != nil || !bytes.Equal(got.Expose(), frozen) {
		t.Errorf("got %s, %v", got.Expose(), err)
	}
}

func TestFrozenLackedOrders(t *testing.T) {
	frozen, ss := fixture(t, "schedules-v1-lacked-orders.json"), openFrozen(t).schedules
	if !ss.decode(frozen) || len(ss.get(target{frozenKeyset, usage.AllEpochs}).LackedOrders) != 2 {
		t.Fatal("the members without an order were not read")
	}
	must(t, ss.save())
	got, err := ss.records.Read(ScheduleFile)
	if err != nil || !bytes.Equal(got.Expose(), frozen) {
		t.Errorf("got %s, %v", got.Expose(), err)
	}
}

func TestFrozenDismissal(t *testing.T) {
	frozen := fixture(t, "usage-v1-dismissed.json")
	var r usage.Record
	must(t, json.Unmarshal(frozen, &r))
	if got, _ := json.Marshal(r); !bytes.Equal(got, frozen) || !slices.Equal(r.Writers(1), []string{"app"}) {
		t.Errorf("got %s with the writers %v", got, r.Writers(1))
	}
}

// Releases have stored these texts.
func TestFrozenHolds(t *testing.T) {
	for hold, want := range map[string]bool{
		"the node directory was restored, copied, or used by an earlier version": true,
		"the node was restored from a backup":                                    true,
		"epoch 12 was recalled":                                                  true,
		"used by client app at 2026-01-02T00:00:00Z, as n2 reports":              false,
		"cancelled or reopened by the operator":                                  false,
		"schedules.tae was missing or damaged":                                   false,
		"":                                                                       false,
	} {
		if got := (&schedule{Hold: holdFor(hold)}).precautionary(); got != want {
			t.Errorf("%q: got %v, want %v", hold, got, want)
		}
	}
}

// A later release may store a reason that this one does not know.
func TestUnknownHoldStopsErasure(t *testing.T) {
	const stored = `{"after_ns":1,"hold":"a reason of a \u003clater\u003e release","running_ns":0}`
	var s schedule
	must(t, json.Unmarshal([]byte(stored), &s))
	if got, _ := json.Marshal(s); string(got) != stored {
		t.Errorf("got %s, want %s", got, stored)
	}
	s.ended = time.Now()
	if found := openFrozen(t).lastLook(target{frozenKeyset, 9}, nil, &s); !s.held() || s.precautionary() || len(found) != 1 {
		t.Errorf("got %+v with the obstacles %v, want a hold that no acknowledgement ends", s.Hold, found)
	}
}

func TestFoldKeepsWritersAndTotals(t *testing.T) {
	book := openFrozen(t).Usage
	before := book.Record(frozenKeyset)
	book.Fold(frozenKeyset, []uint16{1, 2})
	after := book.Record(frozenKeyset)
	if len(after.Entries) != 1 || !slices.Equal(after.Writers(3), []string{"app"}) || after.Activity(usage.AllEpochs) != before.Activity(usage.AllEpochs) {
		t.Errorf("%+v", after)
	}
}

func TestNoteDoesNotAllocate(t *testing.T) {
	book := openFrozen(t).Usage
	if n := testing.AllocsPerRun(100, func() { book.Note(frozenKeyset, 2, "app", usage.Encrypted, 128) }); n != 0 {
		t.Errorf("%v allocations per request", n)
	}
}

// A member names causes. The commands are this node's own, and its texts stay single words in them.
func TestFrozenListing(t *testing.T) {
	frozen := fixture(t, "observation-listing.json")
	o, err := parseObservation(frozen)
	must(t, err)
	if got, _ := json.Marshal(o); !bytes.Equal(got, frozen) {
		t.Errorf("got %s", got)
	}
	a := adviser{keyset: "orders", members: []response{{name: "n2", observation: o}}}
	var got []string
	for _, shared := range a.shared() {
		for _, remedy := range a.remedies(shared) {
			got = append(got, remedy.Commands[0].Line)
		}
	}
	want := []string{"tae-node keyset forget-store orders 'a; b' --reporter app --dir /var/lib/tae"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if _, err := parseObservation(bytes.Replace(frozen, []byte("missing"), []byte(`\u001b[2J`), 1)); err == nil {
		t.Error("a reason with a control character is accepted")
	}
}

// Whatever a member says, the wait does not end early and the schedule can be stored.
func FuzzObservation(f *testing.F) {
	f.Add(fixture(f, "observation.json"))
	f.Add(fixture(f, "observation-listing.json"))
	f.Add(fixture(f, "observation-passes.json"))
	f.Add(fmt.Appendf(nil, `{"id":"a","listing":%s}`, fixture(f, "listing-stores.json")))
	f.Fuzz(func(t *testing.T, body []byte) {
		o, err := parseObservation(body)
		for _, use := range judgeUse(poll{n: 1, t: 1, responses: []response{{"aa", "n2", err, o}}}, "aa", []uint16{1, 2}).InUse {
			if !storereport.IsRemark(use.Reason) {
				t.Errorf("the reason %q is not safe to print", use.Reason)
			}
		}
		now := instant{time.Unix(1e9, 0), time.Unix(0, 0)}
		s := newSchedule(time.Hour, poll{}, now).advance(poll{responses: []response{{"aa", "n2", err, o}}}, now)
		if _, err := json.Marshal(s); err != nil || s.remaining(now) != time.Hour {
			t.Errorf("%+v, %v", s, err)
		}
	})
}

// These files have every field by which nodes settle a destruction.
func TestFrozenSettlements(t *testing.T) {
	var record usage.Record
	must(t, json.Unmarshal(fixture(t, "usage-v1-witness.json"), &record))
	e, err := parseEvidence(fixture(t, "evidence-v1-gone-expiring.json"))
	must(t, err)
	o, err := parseObservation(fixture(t, "observation-passes.json"))
	must(t, err)
	for name, value := range map[string]any{"usage-v1-witness.json": record, "evidence-v1-gone-expiring.json": e, "observation-passes.json": o} {
		if got, _ := json.Marshal(value); !bytes.Equal(got, fixture(t, name)) {
			t.Errorf("%s: got %s", name, got)
		}
	}
	remaining := withoutGoneWriters(record, e.Stores)
	if !record.Witness.Saw(1, 4, 2) || !e.onlyExpiring(1) || !slices.Equal(remaining.Writers(1), []string{"app"}) {
		t.Errorf("got %+v and %+v, want a witness, an expiring epoch, and app as its only writer", remaining, e)
	}

	frozen, ss := fixture(t, "schedules-v1-copied.json"), openFrozen(t).schedules
	if !ss.decode(frozen) || !ss.get(target{frozenKeyset, 1}).Copied || !ss.get(target{frozenKeyset, 2}).awaitsPass() {
		t.Fatal("the marks were not read")
	}
	must(t, ss.save())
	got, err := ss.records.Read(ScheduleFile)
	if err != nil || !bytes.Equal(got.Expose(), frozen) {
		t.Errorf("got %s, %v", got.Expose(), err)
	}
}
