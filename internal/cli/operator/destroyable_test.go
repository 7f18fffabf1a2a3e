package operator

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestCheckDestroyable(t *testing.T) {
	type rows = []admin.KeysetInfo
	retired := admin.KeysetInfo{ID: "a", Epoch: 1, Kind: keystate.Retired}
	active := admin.KeysetInfo{ID: "a", Epoch: 2, Kind: keystate.Active}
	for name, c := range map[string]struct {
		rows  rows
		epoch uint16
		want  string // empty if the operator is asked
		code  int    // at a terminal
	}{
		"unknown keyset":           {nil, 1, "no such keyset: orders", exit.Epoch},
		"unknown epoch":            {rows{retired, active}, 3, "holds no epoch 3", exit.Epoch},
		"active":                   {rows{retired, active}, 2, "active one", exit.Usage},
		"active at second attempt": {rows{{ID: "b", Epoch: 2, Kind: keystate.Aborted}, active}, 2, "active one", exit.Usage},
		"retired":                  {rows{retired, active}, 1, "", 0},
		"aborted":                  {rows{active, {ID: "a", Epoch: 3, Kind: keystate.AbortedHere}}, 3, "", 0},
		"of a keyset that it left": {rows{{ID: "b", Epoch: 2, Kind: keystate.Left}, active}, 2, "", 0},
	} {
		attended := Terminal{In: strings.NewReader("")}.CheckDestroyable("orders", c.epoch, c.rows)
		unattended := Terminal{}.CheckDestroyable("orders", c.epoch, c.rows)
		if c.want == "" {
			if attended != nil || unattended != nil {
				t.Errorf("%s: got %v and %v, want no error", name, attended, unattended)
			}
			continue
		}
		if exit.Code(attended) != c.code || !strings.Contains(attended.Error(), c.want) {
			t.Errorf("%s: got %v, want %q with the code %d", name, attended, c.want, c.code)
		}
		if exit.Code(unattended) != exit.Usage || !strings.Contains(unattended.Error(), c.want) {
			t.Errorf("%s, unattended: got %v, want %q with the code for usage", name, unattended, c.want)
		}
	}
}
