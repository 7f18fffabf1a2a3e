package rules

import "testing"

func TestMayFollowDeletion(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Deletion)
		want   bool
	}{
		"deleted":             {func(*Deletion) {}, true},
		"too few signatures":  {func(d *Deletion) { d.BeyondUse = false }, false},
		"too few statuses":    {func(d *Deletion) { d.Deleters-- }, false},
		"a wait or a hold":    {func(d *Deletion) { d.Scheduled = true }, false},
		"an interrupted wait": {func(d *Deletion) { d.Scheduled, d.Interrupted = true, true }, true},
		"a cancellation":      {func(d *Deletion) { d.Cancelled = true }, false},
		"a recall":            {func(d *Deletion) { d.Recalling = true }, false},
	} {
		d := Deletion{Needed: 3, BeyondUse: true, Deleters: 3}
		c.change(&d)
		if got := d.MayFollow(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestWillFollowDeletion(t *testing.T) {
	for name, c := range map[string]struct {
		d       Deletion
		waiting int
		want    bool
	}{
		"enough wait":                {Deletion{Deleters: 1}, 2, true},
		"too few wait":               {Deletion{}, 2, false},
		"cancelled here":             {Deletion{Cancelled: true}, 3, false},
		"about to begin":             {Deletion{Deleters: 3, BeyondUse: true}, 0, true},
		"the signatures are missing": {Deletion{Deleters: 3}, 0, false},
	} {
		c.d.Needed = 3
		if got := c.d.WillFollow(c.waiting); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
