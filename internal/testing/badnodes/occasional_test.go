//go:build system

package badnodes

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// A node that lies only at times has passed a client's first checks, and responds correctly to a
// request that is repeated.
func TestEveryUseSurvivesOccasionalLies(t *testing.T) {
	for row, u := range uses {
		seeds := testtier.Pick(t, 6, 60)
		if u.name == "computation" { // it costs more than all other uses together
			seeds /= 4
		}
		for seed := range seeds {
			t.Run(fmt.Sprintf("%s/seed %d", u.name, seed), func(t *testing.T) {
				f := occasional(rand.New(rand.NewPCG(uint64(row), uint64(seed))))
				synctest.Test(t, func(t *testing.T) { testCell(t, u, f, 1+seed%3) })
			})
		}
	}
}

// occasional returns a node that falsifies every first to third response. rng fixes which ones and
// how, but not the order in which concurrent requests arrive.
func occasional(rng *rand.Rand) fault {
	var mu sync.Mutex
	honest := rng.IntN(2)               // responses until the next lie
	earlier := map[protocol.Op][]byte{} // the last response to each operation

	affects := func([]byte) bool {
		mu.Lock()
		defer mu.Unlock()
		if honest > 0 {
			honest--
			return false
		}
		honest = rng.IntN(3)
		return true
	}
	respond := func(_ context.Context, request []byte, handle func() []byte) ([]byte, error) {
		response := slices.Clone(handle())
		op := protocol.RequestOp(request)

		mu.Lock()
		defer mu.Unlock()
		stale := earlier[op]
		earlier[op] = slices.Clone(response)
		if stale != nil && rng.IntN(6) == 0 {
			return stale, nil
		}
		return garble(rng, response), nil
	}
	return fault{"lying at times", affects, respond}
}

// garble alters a response, or replaces it by a refusal with any code.
func garble(rng *rand.Rand, response []byte) []byte {
	switch rng.IntN(6) {
	case 0:
		return response[:rng.IntN(len(response))]
	case 1, 2:
		refusal := protocol.Refusal{Code: protocol.Code(1 + rng.IntN(int(protocol.CodeSpent))), Text: "made up"}
		if rng.IntN(2) == 0 {
			refusal.RetryAfter = math.MaxUint32
		}
		return refusal.Append(nil)
	case 3: // the last bytes often are statuses, counts or times
		response[len(response)-1-rng.IntN(min(4, len(response)))] = byte(rng.IntN(17))
	default:
		response[rng.IntN(len(response))] ^= 1 << rng.IntN(8)
	}
	return response
}
