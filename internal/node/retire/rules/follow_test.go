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
