package retire

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/internal/storereport"
	"github.com/tae/tae/protocol"
)

// reports holds the latest report of each client. They are not stored: a node that was down
// may have missed a later one that was not clean.
type reports struct {
	mu     sync.Mutex
	latest map[protocol.KeysetID]map[string]*report
}

type report struct {
	admin.StoreReport
	began time.Time // monotonic
}

func (rs *reports) of(keyset protocol.KeysetID) map[string]*report {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return maps.Clone(rs.latest[keyset])
}

func (rs *reports) set(keyset protocol.KeysetID, client string, r *report) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	switch before := rs.latest[keyset][client]; {
	case r == nil:
		delete(rs.latest[keyset], client)
	case before != nil && r.began.Before(before.began) && r.Clean():
		// A repeated or slow pass must not hide what a later one has found.
	case rs.latest[keyset] == nil:
		rs.latest[keyset] = map[string]*report{client: r}
	default:
		rs.latest[keyset][client] = r
	}
}

// Report takes the report in an authorized client's request. active is the keyset's active
// epoch. An invalid report withdraws the client's previous one.
func (k *Keeper) Report(active *protocol.Terms, client string, req []byte, isClient func(name string) bool) (storereport.Response, error) {
	r, err := storereport.Parse(req)
	if err == nil && r.Epoch > active.Epoch {
		err = fmt.Errorf("the report names epoch %d, but epoch %d is active", r.Epoch, active.Epoch)
	}
	if err != nil {
		k.WithdrawReport(active.Keyset, client)
		return storereport.Response{}, err
	}
	record, now := k.Usage.Record(active.Keyset), k.now()
	writers := record.Writers(usage.AllEpochs)
	unknown := slices.DeleteFunc(r.Clients(), func(name string) bool { return isClient(name) || slices.Contains(writers, name) })
	k.reports.set(active.Keyset, client, &report{
		StoreReport: admin.StoreReport{Reporter: client, Began: now.wall.Add(-r.Duration), Report: *r, UnknownWriters: unknown},
		began:       now.running.Add(-r.Duration),
	})
	k.poke()
	return storereport.Response{Unknown: unknown, Unaccounted: without(k.unaccounted(active.Keyset, writers), r.Clients())}, nil
}

// WithdrawReport forgets a client's report.
func (k *Keeper) WithdrawReport(keyset protocol.KeysetID, client string) {
	k.reports.set(keyset, client, nil)
}

// unaccounted returns the writers that no report lists. If reporters are configured, only
// their reports count.
func (k *Keeper) unaccounted(keyset protocol.KeysetID, writers []string) []string {
	var listed []string
	for name, r := range k.reports.of(keyset) {
		if reporters := k.cfg.Rotation.Reporters; len(reporters) == 0 || slices.Contains(reporters, name) {
			listed = append(listed, r.Clients()...)
		}
	}
	return without(writers, listed)
}

func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}
