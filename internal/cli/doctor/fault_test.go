package doctor

import (
	"fmt"
	"testing"

	"github.com/tae/tae/internal/cli/diagnosis"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
)

// Each cause must give one Fault, whatever the keyset and the epoch, and no two causes the same.
func TestFaultsFollowCauses(t *testing.T) {
	type cause func(r *Report, keyset string, epoch uint16)
	stalledAt := func(node string, state keystate.State) cause {
		return func(r *Report, keyset string, epoch uint16) {
			text := state.Because(fmt.Sprint("epoch ", epoch, " of ", keyset))
			r.holding(diagnosis.Holding{Name: keyset, Nodes: serving.Members{{Node: node, Reason: serving.Stalled, Text: text}}})
		}
	}
	erasing := func(kind keystate.State, d admin.Destruction, whole bool) cause {
		return func(r *Report, keyset string, epoch uint16) {
			d.Reason = fmt.Sprint("a client has read epoch ", epoch, " of ", keyset)
			k := admin.KeysetInfo{Name: keyset, Epoch: epoch, Kind: kind}
			if whole {
				k.Deletion = &d
			} else {
				k.Destruction = &d
			}
			r.retirement(&k)
		}
	}
	waitingFor := func(node string) cause {
		return func(r *Report, keyset string, epoch uint16) {
			r.openChange(&admin.KeysetInfo{Name: keyset, Epoch: epoch, OpenSeconds: 1e6, Missing: []string{node}}, nil)
		}
	}
	held := admin.Destruction{State: admin.DestructionHeld}

	causeOf := map[Fault]string{}
	for name, add := range map[string]cause{
		"damaged at 2nd":    stalledAt("2nd", keystate.Damaged),
		"damaged at 3rd":    stalledAt("3rd", keystate.Damaged),
		"not served at 2nd": stalledAt("2nd", keystate.NotServed),
		"held":              erasing(keystate.Retired, held, false),
		"held and closed":   erasing(keystate.Closed, held, false),
		"held by shop":      erasing(keystate.Retired, admin.Destruction{State: admin.DestructionHeld, HeldBy: "shop"}, false),
		"held by export":    erasing(keystate.Retired, admin.Destruction{State: admin.DestructionHeld, HeldBy: "export"}, false),
		"held deletion":     erasing(keystate.Active, held, true),
		"precaution":        erasing(keystate.Retired, admin.Destruction{State: admin.DestructionHeld, Precautionary: true}, false),
		"blocked":           erasing(keystate.Retired, admin.Destruction{State: admin.DestructionBlocked}, false),
		"overdue":           erasing(keystate.Retired, admin.Destruction{State: admin.DestructionOverdue}, false),
		"overdue deletion":  erasing(keystate.Active, admin.Destruction{State: admin.DestructionOverdue}, true),
		"cancelled by 2nd":  erasing(keystate.Retired, admin.Destruction{CancelledBy: []string{"2nd"}}, false),
		"cancelled by 3rd":  erasing(keystate.Retired, admin.Destruction{CancelledBy: []string{"3rd"}}, false),
		"waits for 2nd":     waitingFor("2nd"),
		"waits for 3rd":     waitingFor("3rd"),
	} {
		r := new(Report)
		add(r, "a", 1)
		add(r, "tenant-7", 2)
		if len(r.Findings) != 2 || r.Findings[0].Fault != r.Findings[1].Fault {
			t.Fatalf("%s: got %+v, want two findings with one fault", name, r.Findings)
		}

		fault := r.Findings[0].Fault
		if other := causeOf[fault]; other != "" {
			t.Errorf("%q and %q have the same fault", name, other)
		}
		causeOf[fault] = name
	}
}
