package daemon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
)

func TestSchedule(t *testing.T) {
	epoch := func(number uint16, state keystate.State, age int64) admin.KeysetInfo {
		return admin.KeysetInfo{Name: "orders", Members: []string{"n1", "n2"}, Epoch: number, LastEpoch: 63, Kind: state, AgeSeconds: age}
	}
	due := epoch(2, keystate.Active, 3600)
	for name, c := range map[string]struct {
		self string
		list []admin.KeysetInfo
		want int
	}{
		"due":            {"n1", []admin.KeysetInfo{epoch(1, keystate.Retired, 9000), due}, 1},
		"too young":      {"n1", []admin.KeysetInfo{epoch(2, keystate.Active, 3599)}, 0},
		"n1 goes first":  {"n2", []admin.KeysetInfo{due}, 0},
		"then n2":        {"n2", []admin.KeysetInfo{epoch(2, keystate.Active, 3720)}, 1},
		"unconfirmed":    {"n1", []admin.KeysetInfo{epoch(2, keystate.NotServed, 3600)}, 0},
		"pending":        {"n1", []admin.KeysetInfo{due, epoch(3, keystate.Proposed, 0)}, 0},
		"aborted":        {"n1", []admin.KeysetInfo{due, epoch(3, keystate.Aborted, 0)}, 0},
		"aborted before": {"n1", []admin.KeysetInfo{epoch(2, keystate.Aborted, 0), due}, 1},
		"end of the era": {"n1", []admin.KeysetInfo{epoch(63, keystate.Active, 3600)}, 0},
	} {
		proposals := 0
		s := &schedule{Rotation: config.Rotation{Period: config.Duration(time.Hour)}, self: c.self, log: zap.NewNop(), logged: map[string]string{},
			propose: func(admin.KeysetInfo, func() []admin.NodeAnswer) error { proposals++; return nil }}
		if s.check(t.Context(), c.list); proposals != c.want {
			t.Errorf("%s: %d proposals, want %d", name, proposals, c.want)
		}
	}
}

func TestScheduleAsksTheNodesOncePerCheck(t *testing.T) {
	var due []admin.KeysetInfo
	for _, name := range []string{"a", "b", "c"} {
		due = append(due, admin.KeysetInfo{Name: name, ID: name, Members: []string{"n1"}, Epoch: 1, LastEpoch: 63, Kind: keystate.Active, AgeSeconds: 3600})
	}
	looks, proposals := 0, 0
	s := &schedule{Rotation: config.Rotation{Period: config.Duration(time.Hour)}, self: "n1", log: zap.NewNop(), logged: map[string]string{},
		look: func() []admin.NodeAnswer { looks++; return nil },
		propose: func(_ admin.KeysetInfo, look func() []admin.NodeAnswer) error {
			look()
			proposals++
			return nil
		}}
	s.check(t.Context(), due)
	s.check(t.Context(), nil)
	s.check(t.Context(), due)
	if looks != 2 || proposals != 6 {
		t.Errorf("asked %d times for %d proposals, want 2 for 6", looks, proposals)
	}

	// Each proposal takes so long that a member may have failed, and the node stops during the second.
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 3*peer.ProbeTimeout)
		defer stop()
		looks = 0
		s.propose = func(_ admin.KeysetInfo, look func() []admin.NodeAnswer) error {
			look()
			time.Sleep(2 * peer.ProbeTimeout)
			return nil
		}
		if s.check(ctx, due); looks != 2 {
			t.Errorf("asked %d times during a slow check, want 2", looks)
		}
	})
}

func TestFollowerStartsNoEpoch(t *testing.T) {
	due := admin.KeysetInfo{Name: "k", ID: "01", T: 2, Members: []string{"n1", "n2", "n3", "n4"}, Epoch: 1, LastEpoch: 63, Kind: keystate.Active, AgeSeconds: 3600}
	s := &schedule{Rotation: config.Rotation{Period: config.Duration(time.Hour)}, self: "n1"}
	following := due
	following.WillFollow = true
	if !s.due(due) || s.due(following) {
		t.Errorf("due: %t, and as a follower: %t", s.due(due), s.due(following))
	}

	// Before the node knows that it will follow, it goes by the statuses.
	at := func(node string, state keystate.State) admin.NodeAnswer {
		return admin.NodeAnswer{Name: node, Keysets: []admin.KeysetState{{ID: "01", Epoch: 1, Kind: state}}}
	}
	for name, c := range map[string]struct {
		others []admin.NodeAnswer
		want   bool
	}{
		"t members":    {[]admin.NodeAnswer{at("n2", keystate.Disabled), at("n3", keystate.Destroyed), at("n4", keystate.Active)}, true},
		"one member":   {[]admin.NodeAnswer{at("n2", keystate.Disabled), at("n3", keystate.Active)}, false},
		"a non-member": {[]admin.NodeAnswer{at("n2", keystate.Disabled), at("n5", keystate.Disabled)}, false},
	} {
		if got := withdrawn(due, c.others); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
