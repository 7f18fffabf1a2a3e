package retire

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/protocol"
)

// A scene is a Keeper in unattended mode whose keys and only peer are scripted. Nothing speaks
// against destroying epoch 1 until a test changes that. The Keeper does not poll itself, so only
// the last look sees its own evidence.
type scene struct {
	Keys
	t       *testing.T
	k       *Keeper
	target  target
	holding keysets.Holding
	peer    observation
	peerErr error
	report  report

	whileArchiving      func(*scene)
	archived, destroyed bool
}

func (*scene) CheckArchive() error { return nil }

func newScene(t *testing.T) *scene {
	s := &scene{t: t, k: openFrozen(t), target: target{protocol.KeysetID{7}, 1}, whileArchiving: func(*scene) {}}
	terms := new(protocol.Terms)
	terms.Keyset, terms.Name, terms.Epoch = s.target.keyset, "orders", 2
	terms.Members = append(terms.Members, [32]byte{2})
	s.holding = keysets.Holding{Terms: terms, Retired: map[uint16]keysets.Retired{1: {Closed: true}}}
	s.peer.Coverage = usage.Coverage{ID: "record", FromEpoch: 1, Members: membersID(terms)}
	s.report.Report = storereport.Report{Epoch: 2, Stores: []storereport.Store{{Name: "files", Verdict: storereport.Clean}}}
	s.k.reports.latest[terms.Keyset] = map[string]*report{"rotator": &s.report}
	s.k.keys = s
	s.k.cfg.Wall = time.Now
	s.k.cfg.Rotation = config.Rotation{DestroyAfter: config.Duration(time.Hour), CloseAfter: new(config.Duration), Reporters: []string{"rotator"}}
	s.k.cfg.Recalling = func(protocol.KeysetID) bool { return false }
	s.k.cfg.IsClient = func(string) bool { return true }
	s.k.cfg.Audit = func(string, string, int, string) error { return nil }
	return s
}

func (s *scene) Holdings() []keysets.Holding { return []keysets.Holding{s.holding} }
func (s *scene) Snapshot() []keysets.Status  { return nil }
func (s *scene) NodeName([32]byte) string    { return "n2" }

func (s *scene) Holding(keyset protocol.KeysetID) (keysets.Holding, bool) {
	return s.holding, keyset == s.target.keyset
}

func (s *scene) HoldingsNamed(string) []keysets.Holding { return s.Holdings() }

func (s *scene) CloseEpochs(epochs []admin.Target, _ bool) []error { return make([]error, len(epochs)) }

func (s *scene) Ask(context.Context, [32]byte, []byte) ([]byte, error) {
	if s.peerErr != nil {
		return nil, s.peerErr
	}
	return json.Marshal(s.peer)
}

func (s *scene) Destroy(_ string, _ uint16, how keysets.Destruction) (admin.KeysetInfo, error) {
	s.archived = true
	s.whileArchiving(s)
	err := how.Record()
	s.destroyed = err == nil
	return admin.KeysetInfo{}, err
}

// start reports whether the wait has begun.
func (s *scene) start() bool {
	s.k.scheduleUnattended(s.t.Context(), s.k.poller(), s.Holdings())
	wait := s.k.schedules.get(s.target)
	return wait != nil && !wait.held()
}

func (s *scene) review() { s.k.review(s.t.Context(), s.k.poller()) }

// pass lets time pass, and then has a new report.
func (s *scene) pass(d time.Duration) {
	time.Sleep(d)
	s.report.began = time.Now()
}

func (s *scene) wantReason(want string) {
	s.t.Helper()
	if got := s.k.describe("orders", s.target); want != "" && (got == nil || !strings.Contains(got.Reason, want)) {
		s.t.Errorf("got %v, want the reason %q", got, want)
	}
}

func inScene(t *testing.T, name string, test func(*scene)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(newScene(t)) }) })
}

// Each fact alone stops the steps that depend on it, and the status names it.
func TestEveryFactIsGathered(t *testing.T) {
	const start, wait, end, archive = 1, 2, 4, 8
	hold := func(epoch uint16) func(*scene) {
		return func(s *scene) {
			s.k.schedules.set(target{s.target.keyset, epoch}, &schedule{Hold: holdFor("cancelled")})
		}
	}
	own := func(e evidence) func(*scene) {
		return func(s *scene) { s.k.evidence.change(s.target.keyset, func(old *evidence) { *old = e }) }
	}
	for name, c := range map[string]struct {
		stops  int
		reason string
		apply  func(*scene)
	}{
		"control":      {0, "", func(*scene) {}},
		"silence":      {start | wait | end, "n2 does not respond", func(s *scene) { s.peerErr = errors.New("down") }},
		"doubt":        {start | wait | end, "at n2, doubt", func(s *scene) { s.peer.Doubt = "doubt" }},
		"alarm":        {start | wait | end, "at n2, alarm", func(s *scene) { s.peer.Stop = "alarm" }},
		"hold":         {start | end, "held at n2", func(s *scene) { s.peer.Held = true }},
		"short record": {start | end, "writers are unknown", func(s *scene) { s.peer.FromEpoch = 2 }},
		"writer":       {start | end, "inventory: shop", func(s *scene) { s.peer.Writers = []string{"shop"} }},
		"rotator":      {start | end, "inventory: shop", func(s *scene) { s.peer.Rotators = []string{"shop"} }},
		"no report":    {start | end, "waiting for a report", func(s *scene) { clear(s.k.reports.latest) }},
		"old report":   {start | end, "waiting for a report", func(s *scene) { s.report.Epoch = 1 }},
		"unclean":      {start | end, "files", func(s *scene) { s.report.Stores[0].Verdict = storereport.Failed }},
		"early report": {end, "began after the wait", func(s *scene) { s.report.began = time.Now().Add(-time.Second) }},
		"turned off":   {start | end, "", func(s *scene) { s.k.cfg.Rotation.Keysets = []string{"other"} }},
		"draining":     {start, "open until 30m", func(s *scene) { s.k.cfg.Rotation.CloseAfter = nil }},
		"read":         {wait | end, "used by client", func(s *scene) { s.peer.Holding.Items++ }},
		"recall":       {start | wait | end | archive, "", func(s *scene) { s.k.cfg.Recalling = func(protocol.KeysetID) bool { return true } }},
		"deletion":     {start, "", hold(usage.AllEpochs)},
		"own hold":     {start | wait | end | archive, "cancelled", hold(1)},
		"own alarm":    {wait | end | archive, "held epoch 3", own(evidence{Alarms: []alarm{{Epoch: 3, Client: "shop"}}})},
		"own doubt":    {wait | end | archive, "disk", own(evidence{Stores: []remembered{unknownStores("rotator", "disk")}})},
	} {
		check := func(s *scene, step int, proceeded bool) {
			want := c.stops&step == 0
			if proceeded != want {
				s.t.Errorf("proceeded: got %v, want %v", proceeded, want)
			}
			if !want && step != archive {
				s.wantReason(c.reason)
			}
		}
		inScene(t, name+" at the start", func(s *scene) {
			c.apply(s)
			check(s, start, s.start())
		})
		inScene(t, name+" during the wait", func(s *scene) {
			s.start()
			s.pass(time.Minute)
			c.apply(s)
			s.review()
			if s.archived {
				s.t.Fatal("the wait was skipped")
			}
			check(s, wait, s.k.describe("orders", s.target).State == admin.DestructionScheduled)
		})
		inScene(t, name+" at the end", func(s *scene) {
			s.start()
			s.pass(time.Hour)
			c.apply(s)
			s.review()
			check(s, end, s.archived)
		})
		inScene(t, name+" while archiving", func(s *scene) {
			s.start()
			s.pass(time.Hour)
			s.whileArchiving = c.apply
			s.review()
			check(s, archive, s.destroyed)
		})
	}
}

// A review stops earlier at a hold, so it does not show that the last look would too.
func TestLastLookSeesAHold(t *testing.T) {
	s := newScene(t)
	if got := s.k.lastLook(s.target, nil, &schedule{Hold: holdFor("read"), ended: time.Now()}); len(got) != 1 {
		t.Errorf("got %v, want the hold", got)
	}
}

// A member that is down shows in the poll for display anyway.
func TestOnlyRefusalsAreListed(t *testing.T) {
	for err, want := range map[error]bool{&protocol.Refusal{Code: protocol.CodeNotServing}: true, errors.New("down"): false} {
		s := newScene(t)
		s.peerErr = err
		s.start()
		got := slices.ContainsFunc(s.k.list(s.holding).Obstacles, func(o listedObstacle) bool { return o.Cause == causeMember })
		if got != want {
			t.Errorf("%v is listed: got %v, want %v", err, got, want)
		}
	}
}

func TestDisabledKeysetNeedsNoPass(t *testing.T) {
	for _, disabled := range []bool{false, true} {
		s := newScene(t)
		clear(s.k.reports.latest)
		s.start()
		must(t, s.k.disabled.set(s.target.keyset, disabled))
		s.peer.Listing = s.k.list(s.holding)
		advice, err := json.Marshal(s.k.explain(s.holding, poll{responses: []response{{name: "n2", observation: s.peer}}}))
		must(t, err)
		if strings.Contains(string(advice), "tae-client") == disabled {
			t.Errorf("disabled %v: got %s", disabled, advice)
		}
		info := admin.KeysetInfo{Disabled: disabled, Destruction: s.k.describe("orders", s.target)}
		if info.AwaitsDeletion() != disabled {
			t.Errorf("disabled %v: the stall is misjudged: %v", disabled, info.Destruction)
		}
	}
}
