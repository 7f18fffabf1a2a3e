package keysets

import (
	"maps"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/pace"
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A schedule says when to ask the other members about each keyset that may have an unfinished
// attempt. Each keyset has its own pauses: if every step of one attempt polled all others,
// the work would grow with the square of their number. Manager.mu guards it.
type schedule map[protocol.KeysetID]nextPoll

type nextPoll struct {
	at    time.Time
	pause time.Duration // the one that ends then
}

// retryPause returns the longest pause of each of so many attempts or repairs that wait: 2 to 30 s.
func retryPause(waiting int) time.Duration {
	return min(maxPoll+20*pace.Pause(waiting), showEvery)
}

// restart makes a keyset due at once.
func (s schedule) restart(keyset protocol.KeysetID) { s[keyset] = nextPoll{} }

// due returns the keysets whose pause is over, or all, and begins their next pause.
func (s schedule) due(now time.Time, all bool) (keysets []protocol.KeysetID) {
	// A member that accepts tells the others at once, so asking again only makes up for losses.
	longest := retryPause(len(s))
	for keyset, p := range s {
		if all {
			p = nextPoll{}
		}
		if !now.Before(p.at) {
			pause := min(max(2*p.pause, minPoll), longest)
			s[keyset], keysets = nextPoll{now.Add(pause), pause}, append(keysets, keyset)
		}
	}
	return keysets
}

// unfinishedKeysets returns every keyset with an attempt that is running or awaits its keys, and some
// that have just finished.
func (tb *table) unfinishedKeysets() []protocol.KeysetID { return slices.Collect(maps.Keys(tb.polls)) }

// dueAttempts returns the running attempts of the keysets that are due, and begins to fetch
// the keys that those lack. It takes the finished keysets off the schedule.
func (m *Manager) dueAttempts(all bool) (ids []keygen.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, keyset := range m.table.polls.due(time.Now(), all) {
		v := m.table.view(keyset)
		m.recovery.fetchNew(v)
		ids = append(ids, m.table.runningAttempts(v)...)
		if !slices.ContainsFunc(v.Attempts, func(a *lifecycle.Attempt) bool { return a.Running() || a.Phase == keygen.AwaitKeys }) {
			delete(m.table.polls, keyset)
		}
	}
	return ids
}
