package retire

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/protocol"
)

// A hold of one epoch stops the others of its keyset, so they must be in one window.
func TestWindowSplitsNoKeyset(t *testing.T) {
	for _, tc := range []struct{ keysets, epochs, want int }{
		{1, 1, 1},
		{40, 1, parallelPolls},
		{40, 3, 18},
		{2, 40, 40},
	} {
		var targets []target
		for i := range tc.keysets * tc.epochs {
			targets = append(targets, target{protocol.KeysetID{byte(i / tc.epochs)}, uint16(i % tc.epochs)})
		}
		if got := windowSize(targets); got != tc.want {
			t.Errorf("%+v: %d", tc, got)
		}
	}
}

// setSchedules replaces the table by copies of one schedule.
func setSchedules(k *Keeper, count int, s schedule) {
	clear(k.schedules.table)
	for i := range count {
		k.schedules.set(target{frozenKeyset, uint16(i + 1)}, &s)
	}
}

func TestIntervalGrowsWithThePolls(t *testing.T) {
	k, month := openFrozen(t), 30*24*time.Hour
	for name, tc := range map[string]struct {
		count int
		s     schedule
		want  time.Duration
	}{
		"none":                {0, schedule{}, maxInterval},
		"few":                 {250, schedule{After: month}, maxInterval},
		"many":                {5000, schedule{After: month}, 400 * time.Second},
		"very many":           {10000, schedule{After: month}, longestInterval},
		"many short waits":    {5000, schedule{After: 8 * time.Second}, time.Second},
		"precautionary holds": {5000, schedule{Hold: holdFor(holdRestored)}, 400 * time.Second},
		"other holds":         {5000, schedule{After: 8 * time.Second, Hold: holdFor("cancelled")}, maxInterval},
	} {
		setSchedules(k, tc.count, tc.s)
		if got := k.interval(); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

// noKeys holds no keyset.
type noKeys struct{ Keys }

func (noKeys) Holdings() []keysets.Holding { return nil }

func TestBetweenReviewsOnlyChangesAreStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := openFrozen(t)
		k.keys = noKeys{}
		fsys, record := k.cfg.Records.FS(), usage.Dir+"/"+frozenKeyset.String()
		// written reports which files come back during a long pause.
		written := func() (schedules, records bool) {
			_, _ = fsys.Remove(ScheduleFile), fsys.Remove(record)
			if !k.await(t.Context(), longestInterval) {
				t.Fatal("the node has stopped")
			}
			_, noSchedules := fsys.ReadFile(ScheduleFile)
			_, noRecord := fsys.ReadFile(record)
			return noSchedules == nil, noRecord == nil
		}
		setSchedules(k, 1, schedule{Hold: holdFor("cancelled")})
		k.Usage.NoteChecks(frozenKeyset, 1, "app", 0, 1)
		if schedules, records := written(); !schedules || !records {
			t.Errorf("after changes: schedules %v, usage %v", schedules, records)
		}
		if schedules, records := written(); schedules || records {
			t.Errorf("without changes: schedules %v, usage %v", schedules, records)
		}
	})
}
