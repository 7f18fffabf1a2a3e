package keysets

import (
	"errors"
	"slices"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// recovery holds the repairs of this node's own keys. Manager.mu guards it.
type recovery struct {
	table *table

	repairs map[string]*repairJob      // of this node's own keys, by keyset name
	fetched map[protocol.KeysetID]bool // see fetchNew
}

func newRecovery(tb *table) *recovery {
	return &recovery{
		table:   tb,
		repairs: map[string]*repairJob{}, fetched: map[protocol.KeysetID]bool{},
	}
}

// repairJob is a repair of this node's own keys. The node continues it until it succeeds,
// there is nothing to repair, the operator ends it, or the node stops.
type repairJob struct {
	name     string
	problems map[string]string // per member
	err      error             // of the last attempt
	busy     bool
	ended    time.Time // when it turned out that there is nothing to repair
}

// endedFor is how long List shows a repair that had nothing to repair.
const endedFor = time.Hour

// describe returns the status of the repair.
func (j *repairJob) describe() Status {
	k := Status{KeysetInfo: admin.KeysetInfo{Name: j.name}}
	switch {
	case !j.ended.IsZero():
		k.setBecause(keystate.NothingToRepair, j.err.Error())
		return k
	case j.err != nil:
		k.setBecause(keystate.Repairing, j.err.Error())
	default:
		k.set(keystate.Repairing)
	}
	k.Problems = map[string]string{}
	for member, text := range j.problems {
		k.Problems[member] = text
		k.Missing = append(k.Missing, member)
	}
	slices.Sort(k.Missing)
	return k
}

// beginRepair returns the repair under way, or a new one.
func (rc *recovery) beginRepair(name string) *repairJob {
	j := rc.repairs[name]
	if j == nil || !j.ended.IsZero() {
		j = &repairJob{name: name, problems: map[string]string{}}
		rc.repairs[name] = j
	}
	return j
}

// dueRepairs returns the repairs to be attempted now, and marks them as running.
func (rc *recovery) dueRepairs() (due []*repairJob) {
	for name, j := range rc.repairs {
		if !j.ended.IsZero() {
			if time.Since(j.ended) > endedFor {
				delete(rc.repairs, name)
			}
			continue
		}
		if !j.busy {
			j.busy = true
			due = append(due, j)
		}
	}
	return due
}

// fetchNew begins the repair of a newcomer that waits for keys. After a crash it may have
// the keys of the active epoch and lack those of others. It tries that only once after
// each start, since nobody gives keys of epochs that were destroyed meanwhile.
func (rc *recovery) fetchNew(v lifecycle.View) {
	for _, a := range v.Attempts {
		waits := a.Phase == keygen.AwaitKeys || !rc.fetched[a.Keyset] && v.LacksListed()
		rc.fetched[a.Keyset] = true // a later newcomer begins in phase AwaitKeys
		if waits {
			rc.beginRepair(a.Terms.Name)
		}
	}
}

// noteResult records how an attempt at a repair ended.
func (rc *recovery) noteResult(j *repairJob, problems map[string]string, err error) {
	j.err, j.problems = err, problems
	if err == nil {
		delete(rc.repairs, j.name)
	} else if errors.Is(err, errNoMember) && !rc.table.awaitsKeys(j.name) {
		j.ended = time.Now()
	}
}

func (rc *recovery) cancel(name string) { delete(rc.repairs, name) }
