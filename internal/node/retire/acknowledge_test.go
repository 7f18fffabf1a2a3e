package retire

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
)

// Of the holds that were shown, one had no wait, and one has changed since.
func TestReleasesShareOneWrite(t *testing.T) {
	const holds, withoutWait, cancelled = 10, 1, 2
	s := newScene(t)
	k, keyset := s.k, s.target.keyset
	sim, writes := disk.NewSim(), 0
	sealer, err := store.NewSealer(sim, secret.New([]byte("p")), store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1})
	must(t, err)
	k.schedules.records = sealer.Records()
	sim.CrashIf(func(op, _ string) bool {
		if op == "rename" {
			writes++
		}
		return false
	})
	s.holding.Terms.Epoch = holds + 1
	for epoch := uint16(1); epoch <= holds; epoch++ {
		s.holding.Retired[epoch] = keysets.Retired{Closed: true}
		k.schedules.set(target{keyset, epoch}, &schedule{Hold: holdFor(holdRestored), After: time.Hour})
	}
	k.schedules.set(target{keyset, withoutWait}, &schedule{Hold: holdFor(holdRestored)})

	k.schedules.set(target{keyset, cancelled}, &schedule{Hold: holdFor("cancelled")})

	var errs [holds + 1]error
	for epoch := uint16(1); epoch <= holds; epoch++ {
		errs[epoch] = k.release(s.holding, admin.Hold{Epoch: epoch, Reason: holdRestored})
	}
	for range holds {
		must(t, k.saveSchedules())
	}

	if writes != 1 {
		t.Errorf("%d writes", writes)
	}
	for epoch := uint16(1); epoch <= holds; epoch++ {
		got := k.schedules.get(target{keyset, epoch})
		var ok bool
		switch epoch {
		case withoutWait: // it is closed, so a read since the hold must still count
			ok = errs[epoch] == nil && got.Unattended && !got.held() && got.Ordered.IsZero()
		case cancelled:
			ok = errs[epoch] != nil && got.Hold.reason == "cancelled"
		default:
			ok = errs[epoch] == nil && !got.held() && got.After == time.Hour
		}
		if !ok {
			t.Errorf("epoch %d: %+v, %v", epoch, got, errs[epoch])
		}
	}
}
