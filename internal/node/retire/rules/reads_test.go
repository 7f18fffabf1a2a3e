package rules

import (
	"errors"
	"math"
	"testing"
	"time"
)

func TestAnswer(t *testing.T) {
	const never = math.MaxInt64
	const minute, hour = time.Minute, time.Hour
	// The wait began ten hours ago, and the first read came one hour ago.
	saw := func(read, rotation, clean time.Duration) Member {
		return Member{Archives: true, Ages: Ages{Read: int64(read), Rotation: int64(rotation), Clean: int64(clean)}}
	}
	four := func(m Member) []Member { return []Member{m, m, m, m} }
	rotated, passed, idle := saw(hour, 50*minute, 51*minute), saw(hour, never, 51*minute), saw(hour, never, never)
	withoutArchive := rotated
	withoutArchive.Archives = false
	silent := Member{Err: errors.New("is down")}

	for name, c := range map[string]struct {
		members     []Member
		waited      time.Duration
		pollTime    time.Duration
		want        Answer
		ends, stays bool
	}{
		"no pass yet":                     {members: four(idle), want: NoCleanPass},
		"a pass before the read":          {members: four(saw(hour, never, 2*hour)), want: NoCleanPass},
		"a pass has rotated it":           {members: four(rotated), want: Answered, ends: true},
		"t members saw the rotation":      {members: []Member{rotated, rotated, passed, passed}, want: Answered, ends: true},
		"one member claims it":            {members: []Member{rotated, passed, passed, passed}, want: NoRotation, stays: true},
		"the others lack the report":      {members: []Member{passed, passed, idle, idle}, want: NoRotation},
		"one member claims the pass":      {members: []Member{rotated, idle, idle, idle}, want: NoCleanPass},
		"the pass found nothing":          {members: four(passed), want: NoRotation, stays: true},
		"stored just after the read":      {members: four(saw(hour, hour+10*time.Second, 50*minute)), want: Answered, ends: true},
		"rotated minutes before the read": {members: four(saw(hour, hour+2*minute, 50*minute)), want: NoRotation, stays: true},
		"rotated just before the wait":    {members: four(saw(hour, hour+2*time.Second, minute)), waited: hour + time.Second, want: NoRotation, stays: true},
		"a later read at one member":      {members: []Member{rotated, rotated, rotated, saw(minute, never, never)}, want: NoCleanPass},
		"and a clean pass after that":     {members: four(saw(2*minute, 50*minute, minute)), want: NoRotation, stays: true},
		"reads that go on":                {members: four(saw(0, never, 50*minute)), want: NoCleanPass, stays: true},
		"every member has forgotten it":   {members: four(saw(never, never, 2*hour)), want: NoCleanPass},
		"a slow poll hides the order":     {members: four(saw(hour, 50*minute, hour-time.Second)), pollTime: 2 * time.Second, want: NoCleanPass},
		"a member has no archive":         {members: []Member{rotated, rotated, rotated, withoutArchive}, want: Answered, stays: true},
		"a member is silent":              {members: []Member{rotated, rotated, rotated, silent}, want: Answered},
	} {
		r := RefusedRead{Facts: Facts{N: 4, T: 2, Members: c.members}, Waited: int64(10 * hour), FirstRead: int64(hour), PollTime: int64(c.pollTime)}
		if c.waited != 0 {
			r.Waited = int64(c.waited)
		}
		if r.Answer() != c.want || r.EndsHold() != c.ends || r.NeedsOperator() != c.stays {
			t.Errorf("%s: got %v, ends %v, stays %v; want %v, %v, %v", name, r.Answer(), r.EndsHold(), r.NeedsOperator(), c.want, c.ends, c.stays)
		}
	}
}
