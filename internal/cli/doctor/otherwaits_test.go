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
