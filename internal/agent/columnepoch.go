package agent

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/transit"
)

const (
	epochMaxAge  = time.Second
	epochTimeout = 250 * time.Millisecond // a warning is not worth a longer wait
)

// activeEpochs tracks the active epoch of index keysets. Unwrapping an index key of an earlier
// epoch succeeds without any sign that there is a newer one, so the nodes must be asked.
type activeEpochs struct {
	mu    sync.Mutex
	known map[string]activeEpoch // by keyset
}

type activeEpoch struct {
	epoch int
	asked time.Time
}

// get asks the nodes at most once in epochMaxAge. It returns 0 if the epoch is not known.
func (e *activeEpochs) get(ctx context.Context, keyset *client.Keyset) int {
	name := keyset.Name()
	e.mu.Lock()
	known := e.known[name]
	due := time.Since(known.asked) >= epochMaxAge
	if due {
		e.known[name] = activeEpoch{known.epoch, time.Now()}
	}
	e.mu.Unlock()
	if !due {
		return known.epoch
	}
	ctx, cancel := context.WithTimeout(ctx, epochTimeout)
	defer cancel()
	info, err := keyset.Info(ctx)
	if err != nil {
		return known.epoch
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.known[name] = activeEpoch{info.Epoch, time.Now()}
	return info.Epoch
}

// warnings announces that a wrapped index key belongs to a keyset or an epoch that is going to end.
func (e *activeEpochs) warnings(ctx context.Context, keyset *client.Keyset, info *client.KeysetInfo, indexKey []byte) []string {
	if !inKeyset(indexKey, info) {
		return []string{fmt.Sprintf("catalog: the index key is not yet in keyset %s; "+
			"read the row of tae_columns again before each request, until the column has moved", info.Name)}
	}
	epoch, err := transit.Version(indexKey)
	active := e.get(ctx, keyset)
	if err != nil || epoch >= active {
		return nil
	}
	return []string{fmt.Sprintf("catalog: the index key is from epoch %d, but epoch %d is active; "+
		"read the row of tae_columns again before each request, until the rotation has rewrapped it", epoch, active)}
}
