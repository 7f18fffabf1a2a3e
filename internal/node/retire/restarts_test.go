package retire

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/retire/rules"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/protocol"
)

func TestCopyAndRecallRestartOnlyWaitsForEpochs(t *testing.T) {
	const minWait = 2 * time.Hour
	copied := func(s *scene) error { return s.k.restartCopiedWaits() }
	recalled := func(s *scene) error {
		return s.k.NoteRecalls(map[protocol.KeysetID]admin.Target{s.target.keyset: {Keyset: "orders", Epoch: 9}})
	}
	for name, c := range map[string]struct {
		event    func(*scene) error
		epoch    uint16
		hold     string
		archives bool
		held     bool
		step     rules.Step
	}{
		"a copy":                      {event: copied, epoch: 1, step: rules.DestroyCopied},
		"a copy of a deletion":        {event: copied, epoch: usage.AllEpochs, held: true},
		"a copy of a stored hold":     {event: copied, epoch: 1, hold: holdCopied, held: true},
		"a recall":                    {event: recalled, epoch: 1, archives: true, step: rules.DestroyOrdered},
		"a recall without archives":   {event: recalled, epoch: 1, held: true},
		"a recall during a deletion":  {event: recalled, epoch: usage.AllEpochs, archives: true, held: true},
		"a recall with a stored hold": {event: recalled, epoch: 1, hold: holdRestored, archives: true, held: true},
	} {
		s := newScene(t)
		s.k.cfg.MinWait = minWait
		s.k.cfg.Archives = func() bool { return c.archives }
		at := target{s.target.keyset, c.epoch}
		s.k.schedules.set(at, &schedule{After: time.Hour, Running: time.Hour, WithoutBackup: true, Hold: holdFor(c.hold)})
		must(t, c.event(s))

		got := s.k.schedules.get(at)
		if got.held() != c.held {
			t.Errorf("%s: got the hold %q, want one: %v", name, got.Hold.reason, c.held)
		}
		anew := got.remaining(s.k.now()) > minWait-time.Minute && !got.WithoutBackup && got.step() == c.step
		if !c.held && !anew {
			t.Errorf("%s: got %+v, want a whole wait of %v that ends with an archive", name, got, minWait)
		}
	}
}

func TestEndOfAStopRestartsAnUnattendedWait(t *testing.T) {
	inScene(t, "stop", func(s *scene) {
		s.start()
		s.peer.Stop = "alarm"
		for range 3 {
			s.pass(time.Hour)
			s.review()
		}
		if got := s.k.describe("orders", s.target); got.State != admin.DestructionOverdue {
			s.t.Errorf("during the stop: got %v, want it overdue", got)
		}

		s.peer.Stop = ""
		s.pass(time.Minute)
		s.review()
		if s.archived {
			s.t.Fatal("the epoch went when the stop ended")
		}
		s.pass(time.Hour)
		s.review()
		if !s.destroyed {
			s.t.Errorf("after another wait: got %v, want it destroyed", s.k.describe("orders", s.target))
		}
	})
}

// read has the peer refuse a read, which no poll has seen yet.
func (s *scene) read() {
	s.pass(time.Minute)
	s.peer.Holding = usage.Counter{Items: 1, Last: time.Now()}
	s.peer.Now = time.Now()
}

// answer has the peer, as the only member, show a clean pass that has rotated an object.
func (s *scene) answer() {
	s.holding.Terms.N, s.holding.Terms.T = 1, 1
	s.pass(time.Minute)
	s.peer.Now = time.Now()
	s.peer.passes = passes{RotatedInPass: time.Now(), CleanSince: time.Now()}
}

func TestReadBeforeARestartHoldsTheNewWait(t *testing.T) {
	inScene(t, "copy", func(s *scene) {
		s.start()
		s.read()
		s.pass(time.Minute)
		must(s.t, s.k.restartCopiedWaits())

		s.peer.Now = time.Now()
		s.review()
		s.wantReason(holdRead)
	})
}

// 0.18.0 has stored the hold of a read without first_read, and a precautionary one after each copy.
func TestPassEndsNoStoredHold(t *testing.T) {
	for name, stored := range map[string]string{"a read": holdRead + "app", "a precaution": holdCopied, "control": ""} {
		inScene(t, name, func(s *scene) {
			s.peer.Archives = true
			s.start()
			s.k.schedules.get(s.target).Hold = holdFor(stored)
			s.read()
			s.review()
			s.wantReason(holdRead)

			s.answer()
			s.review()
			if got, want := s.k.schedules.get(s.target), stored != ""; got.held() != want {
				s.t.Errorf("got the hold %q, want one: %v", got.Hold.reason, want)
			}
		})
	}
}

func TestWaitAfterAnAnswerNeedsAnArchiveAndStaysCopied(t *testing.T) {
	inScene(t, "copied while held", func(s *scene) {
		s.peer.Archives = true
		must(s.t, s.k.Schedule(s.t.Context(), "orders", 1, admin.Erasure{After: time.Hour, WithoutBackup: true}))
		s.read()
		s.review()
		must(s.t, s.k.restartCopiedWaits())

		s.answer()
		s.review()
		if got := s.k.schedules.get(s.target); !got.answered() || got.WithoutBackup || got.step() != rules.DestroyCopied {
			s.t.Errorf("got %+v, want the new wait of a copy, which ends with an archive", got)
		}
	})
}

func TestAcknowledgementMakesNoWitness(t *testing.T) {
	s := newScene(t)
	terms := s.holding.Terms
	must(t, s.k.Acknowledge("orders", admin.Precautions{Uncovered: []uint16{1, 2}}))
	if got := s.k.Usage.Record(terms.Keyset).Coverage; !got.Covers(1, membersID(terms)) || got.Witness != (usage.Witness{}) {
		t.Errorf("got %+v, want epoch 1 covered, and no witness", got)
	}
}

func TestStoredRecordBecomesAWitness(t *testing.T) {
	for name, c := range map[string]struct {
		generated time.Duration // since the record began
		repaired  bool
		want      bool
	}{
		"it has seen the generation": {generated: time.Hour, want: true},
		"it was acknowledged later":  {generated: -time.Hour},
		"the keys came by a repair":  {generated: time.Hour, repaired: true},
	} {
		s := newScene(t)
		terms := s.holding.Terms
		must(t, s.k.Usage.AssumeCovered(terms.Keyset, 1, membersID(terms)))
		if !c.repaired {
			s.holding.Generated = s.k.Usage.Record(terms.Keyset).Since.Add(c.generated)
		}
		s.k.findWitnesses(s.Holdings())

		witness := s.k.Usage.Record(terms.Keyset).Witness
		if witness.Saw(terms.Epoch, terms.N, terms.T) != c.want || witness.Saw(1, terms.N, terms.T) {
			t.Errorf("%s: got %+v, want a witness of the active epoch alone: %v", name, witness, c.want)
		}
	}
}

func TestOnlyAnExaminedStoreIsClean(t *testing.T) {
	behind := storereport.Store{Name: "invoices", Verdict: storereport.LeftBehind, LeftBehind: 1}
	inOtherEpoch, inThisEpoch := behind, behind
	inOtherEpoch.Epochs, inThisEpoch.Epochs = []uint16{2}, []uint16{1}
	for name, c := range map[string]struct {
		found storereport.Store
		clean bool
	}{
		"clean":                 {storeWith(10, "a"), true},
		"left in another epoch": {inOtherEpoch, true},
		"left in this one":      {inThisEpoch, false},
		"failed":                {storereport.Store{Name: "invoices", Verdict: storereport.Failed}, false},
		"empty":                 {storereport.Store{Name: "invoices", Verdict: storereport.Empty}, false},
	} {
		s := newScene(t)
		s.k.cfg.Rotation.Reporters = []string{"app"}
		s.k.evidence.change(s.target.keyset, func(e *evidence) {
			e.Stores = rememberAll(nil, shortPass(0, 3, storeWith(10, "a")), shortPass(10, 3, c.found))
		})
		if got := s.k.cleanSince(s.target); got.IsZero() == c.clean {
			t.Errorf("%s: got %v, want a date: %v", name, got, c.clean)
		}
	}
}
