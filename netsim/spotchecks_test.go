package netsim_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/testing/testtier"
)

// judgeChecks closes the client, and fails if honest nodes raised an alarm.
func (w *world) judgeChecks() {
	err := w.cl.Close()
	counts := inner.Of(w.cl).Checks()
	for result, count := range counts.Results {
		for range count {
			w.note("spot check " + string(result))
		}
	}
	if w.s.liars == 0 && (err != nil || counts.Disputes > 0) {
		w.t.Errorf("a false alarm: %v, %+v", err, counts)
	}
}

// Under restarts, hedges, replacements and new epochs, no more encryptions fail with spot checks
// than without. The runs share seeds, but not the order of goroutines, hence the margin. No caller
// gives up, because the number of those who do would vary by more than that.
func TestScenariosFailNoMoreWithChecks(t *testing.T) {
	if testtier.Sampling(t) || testing.Short() {
		t.Skip("needs the whole sweep, since a sample would vary by more than the margin")
	}
	const margin = 0.01
	failures := func(level client.Checks) (share float64, total *tally) {
		total = newTally()
		for _, s := range scenarios {
			if !slices.Contains([]string{"crashes", "network", "epochs", "rotations", "disks"}, s.name) {
				continue
			}
			s.checks, s.patient = level, true
			for seed := range uint64(max(*seeds, 2)) {
				synctest.Test(t, func(t *testing.T) { total.add(play(t, &s, *firstSeed+seed)) })
			}
		}
		all := 0
		for what, count := range total.counts {
			if strings.HasPrefix(what, "encrypt ") {
				all += count
			}
		}
		failed := all - total.counts["encrypt ok"]
		t.Logf("%s: %d of %d encryptions failed; %d checks agreed, %d were not completed", level, failed, all,
			total.counts["spot check agreed"], total.counts["spot check unchecked"])
		return float64(failed) / float64(all), total
	}
	without, _ := failures(client.ChecksNone)
	with, total := failures(client.ChecksAuto)
	if with > without+margin {
		t.Errorf("got %.1f%% failures, want at most the %.1f%% without checks", 100*with, 100*without)
	}
	if total.counts["spot check agreed"] == 0 {
		t.Error("no check was completed")
	}
}
