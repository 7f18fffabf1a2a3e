package retire

import (
	"context"
	"encoding/hex"
	"slices"
	"time"

	"github.com/tae/tae/internal/node/keysets"
)

// awaitedLimit bounds the polls of Awaited, for which an operator's command waits.
const awaitedLimit = 15 * time.Second

// Awaited implements keysets.Retirement. It polls the members anew, since the last review may be
// minutes old, and a read since then has set no hold yet.
func (k *Keeper) Awaited(erasures []keysets.Erasure, leavers [][32]byte) []bool {
	ctx, cancel := context.WithTimeout(context.Background(), awaitedLimit)
	defer cancel()
	var excused []string
	for _, key := range leavers {
		excused = append(excused, hex.EncodeToString(key[:]))
	}

	pl := k.poller()
	awaited := make([]bool, len(erasures))
	inParallel(erasures, func(i int, e keysets.Erasure) {
		s := k.schedules.get(target{e.Keyset, e.Epoch})
		h, ok := k.keys.Holding(e.Keyset)
		if s != nil && ok && ctx.Err() == nil {
			awaited[i] = s.unopposed(pl.pollForWait(ctx, h, e.Epoch), k.now(), excused)
		}
	})
	return awaited
}

// unopposed reports whether a poll shows nothing against a wait. Only the members with the excused keys may fail to respond.
func (s *schedule) unopposed(p poll, now instant, excused []string) bool {
	opposes := func(m response) bool {
		if m.err != nil {
			return !slices.Contains(excused, m.key)
		}
		return m.Held || m.Doubt != "" || m.Stop != ""
	}
	if slices.ContainsFunc(p.responses, opposes) || len(s.unordered) > 0 {
		return false
	}

	next := s.advance(p, now)
	return !next.held() && len(next.cancelledBy) == 0
}
