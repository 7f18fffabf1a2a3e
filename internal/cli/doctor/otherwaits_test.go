package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestEveryRunningWaitOffersItsCancellation(t *testing.T) {
	due := time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)
	waits := func(deletion bool, cancelled ...string) *admin.Waits {
		return &admin.Waits{Deletion: deletion, Running: []string{"n2"}, Unordered: []string{"n1"}, Earliest: due, Cancelled: cancelled}
	}
	scheduled := &admin.Destruction{State: admin.DestructionScheduled, Due: due, WaitSeconds: 60}
	later := &admin.Destruction{State: admin.DestructionScheduled, Due: due.AddDate(0, 1, 0), WaitSeconds: 60}
	postponed := &admin.Destruction{State: admin.DestructionPostponed, Due: due, WaitSeconds: 60, Reason: "since 2030-01-02"}
	const destroy, remove = "tae-node keyset destroy k --epoch 1 --cancel --dir /d", "tae-node keyset delete k --cancel --dir /d"
	for name, c := range map[string]struct {
		epoch admin.KeysetInfo
		want  string
	}{
		"own destruction":     {admin.KeysetInfo{Kind: keystate.Closed, Destruction: scheduled}, destroy},
		"own deletion":        {admin.KeysetInfo{Kind: keystate.Active, Disabled: true, Deletion: scheduled}, remove},
		"others' destruction": {admin.KeysetInfo{Kind: keystate.Retired, Waits: waits(false)}, destroy},
		"others' deletion":    {admin.KeysetInfo{Kind: keystate.Active, Waits: waits(true)}, remove},
		"own wait is pending": {admin.KeysetInfo{Kind: keystate.Retired, Waits: waits(false), Destruction: &admin.Destruction{State: admin.DestructionPending}}, destroy},
		"held here":           {admin.KeysetInfo{Kind: keystate.Closed, Waits: waits(false), Destruction: &admin.Destruction{State: admin.DestructionHeld}}, destroy},
		"sooner elsewhere":    {admin.KeysetInfo{Kind: keystate.Closed, Waits: waits(false), Destruction: later}, destroy},
		"postponed, disabled": {admin.KeysetInfo{Kind: keystate.Closed, Disabled: true, Destruction: postponed}, destroy},
		"too late":            {admin.KeysetInfo{Kind: keystate.Closed, N: 3, T: 2, Waits: &admin.Waits{Done: []string{"n2", "n3"}}, Destruction: later}, ""},
		"cancelled here":      {admin.KeysetInfo{Kind: keystate.Active, Waits: waits(true), DeletionCancelled: true}, ""},
		"cancelled elsewhere": {admin.KeysetInfo{Kind: keystate.Active, Waits: waits(true, "n3")}, ""},
		"no wait":             {admin.KeysetInfo{Kind: keystate.Retired}, ""},
	} {
		c.epoch.Name, c.epoch.Epoch = "k", 1
		got := printedFor(t, &admin.NodeStatus{Keysets: []admin.KeysetInfo{c.epoch}})
		offers := strings.Contains(got, "--cancel")
		if offers != (c.want != "") || offers && (!strings.Contains(got, c.want) || !strings.Contains(got, "2030-01-02")) {
			t.Errorf("%s: got\n%swant the command %q, with the date", name, got, c.want)
		}
	}
}

func TestObstaclesKeepTheCancellation(t *testing.T) {
	r := testSite.newReport()
	r.retirement(&admin.KeysetInfo{Name: "k", Epoch: 1, Destruction: &admin.Destruction{State: admin.DestructionOverdue, WaitSeconds: 60}})
	r.last().advise("n1", 1, []admin.Obstacle{{Epochs: []uint16{1}, Remedies: []admin.Remedy{{Effect: admin.Completes, Advice: "start that node"}}}})
	got := r.last().JSON()
	if len(got.Remedies) != 2 || got.Remedies[1].Effect != admin.Undoes || len(got.Commands) > 0 || !strings.Contains(r.last().Advice(), "--cancel") {
		t.Errorf("got %+v, want the cancellation as the second remedy, and not in the script", got)
	}
}
