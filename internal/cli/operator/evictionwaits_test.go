package operator

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/admin"
)

func TestRestartOfWaits(t *testing.T) {
	target := admin.Target{Keyset: "k", Epoch: 1}
	for name, c := range map[string]struct {
		d             *admin.Destruction
		stopped, asks bool
	}{
		"never ordered": {nil, true, false},
		"running":       {&admin.Destruction{State: admin.DestructionScheduled, WaitSeconds: 1}, false, false},
		"overdue":       {&admin.Destruction{State: admin.DestructionOverdue, WaitSeconds: 1}, false, false},
		"cancelled":     {&admin.Destruction{State: admin.DestructionHeld, Reason: "cancelled or reopened by the operator"}, true, false},
		"read":          {&admin.Destruction{State: admin.DestructionHeld, Reason: "used by client shop"}, true, true},
		"restored":      {&admin.Destruction{State: admin.DestructionHeld, Reason: admin.HoldInterrupted, WaitSeconds: 1}, true, true},
	} {
		s := Schedules{target: c.d}
		if got := s.Stopped("k", []uint16{1}); (len(got) == 1) != c.stopped {
			t.Errorf("%s: got the stopped epochs %v", name, got)
		}
		for _, yes := range []bool{false, true} {
			var out strings.Builder
			err := s.ConfirmRestart(Terminal{Out: &out}, []admin.Target{target}, yes)
			if (err != nil) != (c.asks && !yes) || strings.Contains(out.String(), "epoch 1 is held") != c.asks {
				t.Errorf("%s, yes %v: got %v after %q", name, yes, err, &out)
			}
		}
	}
}

func TestShorteningOfWaits(t *testing.T) {
	const day = 24 * time.Hour
	now, target := time.Unix(1e9, 0), admin.Target{Keyset: "k", Epoch: 1}
	s := Schedules{target: {State: admin.DestructionScheduled, WaitSeconds: (7 * day).Seconds(), Due: now.Add(5 * day)}}
	for name, c := range map[string]struct {
		after              time.Duration
		in                 io.Reader
		yes, asks, refused bool
	}{
		"declined":     {day, strings.NewReader("no\n"), false, true, true},
		"confirmed":    {day, strings.NewReader("y\n"), false, true, false},
		"with --yes":   {day, strings.NewReader(""), true, false, false},
		"in a script":  {day, nil, false, false, false},
		"time is left": {3 * day, strings.NewReader(""), false, false, false},
	} {
		var out strings.Builder
		err := s.ConfirmShortening(Terminal{c.in, &out}, []admin.Target{target}, c.after, now, c.yes)
		if (err != nil) != c.refused || strings.Contains(out.String(), "To leave 1d from now, give --after 3d.") != c.asks {
			t.Errorf("%s: got %v after %q", name, err, &out)
		}
	}
}
