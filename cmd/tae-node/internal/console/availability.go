package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/cli/diagnosis"
	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/cluster/fullchecks"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// A keysetRow describes a keyset by its active epoch, or else by its last entry.
type keysetRow struct {
	*admin.KeysetInfo
	Tolerance     badge
	Reads, Writes badge    // zero for a keyset that is deleted, or not yet created
	DisabledOn    []string // members whose operators have disabled it
	Absent        []string // the other members that do not serve the epoch
	Note          string

	readOnly  bool // it has a quorum, but too few members for full checks
	withdrawn bool // this node's operator, or t others, have disabled it or are deleting it
	settled   bool // it is withdrawn, and this node is deleting it too, or no member is left to follow
	leaving   bool // it is being deleted, for all that this node can tell
}

// What happens to the reads or the writes of a keyset, unless that is unknown.
var (
	works = badge{doctor.OK, "work"}
	fails = badge{doctor.Fail, "fail"}
)

func keysetRows(now snapshot) (rows []keysetRow) {
	current := map[string]*admin.KeysetInfo{}
	deletions := map[string]*admin.Destruction{} // the newest epoch has it, which need not be the active one
	for i := range now.epochs {
		k := &now.epochs[i]
		if current[k.Name] == nil || relevance(k) >= relevance(current[k.Name]) {
			current[k.Name] = k
		}
		deletions[k.Name] = cmp.Or(k.Deletion, deletions[k.Name])
	}
	for name, k := range current {
		if now.Status == nil {
			rows = append(rows, keysetRow{KeysetInfo: k, Tolerance: unknown, Reads: unknown, Writes: unknown})
		} else {
			rows = append(rows, judgeKeyset(k, deletions[name], now.Diagnosis))
		}
	}
	slices.SortFunc(rows, func(a, b keysetRow) int {
		order := cmp.Or(b.priority()-a.priority(), mostUrgentFirst(a.Tolerance, b.Tolerance), len(b.Absent)-len(a.Absent))
		return cmp.Or(order, compareNames(a.Name, b.Name))
	})
	return rows
}

// relevance ranks the entries that can stand for a keyset. It is 0 for one without keys.
func relevance(k *admin.KeysetInfo) int {
	switch {
	case k.Kind == keystate.Active:
		return 2
	case admin.Held(*k) || k.Kind == keystate.Damaged:
		return 1
	}
	return 0
}

// priority puts a deletion before all but outages, since one stopped node gives every keyset a warning.
func (k *keysetRow) priority() int {
	switch {
	case k.Tolerance.Level == doctor.Fail:
		return 2
	case k.leaving:
		return 1
	}
	return 0
}

func judgeKeyset(k *admin.KeysetInfo, deletion *admin.Destruction, view diagnosis.Diagnosis) keysetRow {
	row := keysetRow{KeysetInfo: k}
	if k.Deleted {
		row.Tolerance = badge{neutral, "deleted"}
		return row
	}
	withdrawnByOthers := view.WithdrawnBy(k.ID) != nil
	row.withdrawn = k.Disabled || withdrawnByOthers
	if !row.withdrawn && relevance(k) == 0 && !lagging(k, view) {
		row.Tolerance, row.Note = stateOf(k)
		return row
	}

	members := view.Members(k)
	active := members.Count(serving.Serves)
	row.Reads, row.Writes = outcome(members, k.T), outcome(members, neededToWrite(k))
	row.DisabledOn = members.With(serving.Disabled)
	row.Absent = diagnosis.Without(members.Absent(), row.DisabledOn)
	row.settled = row.withdrawn && (deletion != nil || k.WillFollow || k.Disabled && active == 0)
	// A status does not tell a disabled keyset from one that awaits its deletion.
	row.leaving = deletion != nil || !k.Disabled && (withdrawnByOthers || len(row.DisabledOn) > 0)
	switch {
	case k.Disabled && deletion != nil:
		row.Tolerance = badge{doctor.Warn, "deletion " + string(deletion.State)}
	case k.Disabled:
		row.Tolerance = badge{notice, "disabled on this node"}
	case withdrawnByOthers:
		row.Tolerance = badge{doctor.Warn, "disabled or deleted by other members"}
	case k.Kind == keystate.Active:
		row.assess(active)
	default:
		row.Tolerance, row.Note = badge{doctor.Fail, "not served by this node"}, k.State
	}
	return row
}

// lagging reports whether this node has yet to complete an epoch that is already in force.
func lagging(k *admin.KeysetInfo, view diagnosis.Diagnosis) bool {
	if k.Kind == keystate.AwaitSignatures {
		return view.Members(k).Count(serving.Serves) > 0
	}
	return k.Kind == keystate.AwaitKeys
}

// neededToWrite returns how many members an encryption needs. Under tae1, a client compares more than t responses.
func neededToWrite(k *admin.KeysetInfo) int {
	if k.Suite == protocol.SuiteTAE1.String() {
		return fullchecks.Compared(k.N, k.T)
	}
	return k.T
}

// outcome says what happens to requests that need so many members.
func outcome(members serving.Members, need int) badge {
	active := members.Count(serving.Serves)
	switch {
	case need <= 0 || len(members) == 0: // a damaged file does not tell its terms
		return unknown
	case active >= need:
		return works
	case active+members.Count(serving.OtherEpoch) >= need: // this node may be the one that is behind
		return unknown
	}
	return fails
}

// assess shows the margin of an active epoch. That of encryption is the lower one under tae1.
func (k *keysetRow) assess(active int) {
	need := neededToWrite(k.KeysetInfo)
	tolerates := "tolerates "
	if need > k.T && active >= k.T {
		tolerates, k.Note = "writes tolerate ", fmt.Sprintf("decryption needs %d", k.T)
	}
	switch {
	case active < k.T:
		k.Tolerance = badge{doctor.Fail, fmt.Sprintf("no quorum: %d serving, %d needed", active, k.T)}
	case active < need:
		k.readOnly = true
		k.Tolerance = badge{doctor.Fail, fmt.Sprintf("cannot encrypt: %d serving, %d needed", active, need)}
	case active == need:
		k.Tolerance = badge{doctor.Warn, tolerates + "no failure"}
	default:
		k.Tolerance = badge{doctor.OK, tolerates + count(active-need, "failure")}
	}
}

// stateOf splits the state of an epoch into its name and its reason or note.
func stateOf(k *admin.KeysetInfo) (badge, string) {
	b := badge{neutral, strings.Replace(k.Kind.String(), "given up", "aborted", 1)} // JSON keeps the released name
	switch {
	case k.Kind == keystate.Active && !k.Disabled:
		b.Level = doctor.OK
	case k.Kind == keystate.Damaged, k.Kind == keystate.NotServed:
		b.Level = doctor.Fail
	case k.Kind == keystate.Proposed, len(k.Missing) > 0:
		b.Level = notice
	}
	return b, strings.TrimLeft(strings.TrimPrefix(k.State, k.Kind.String()), ":; ")
}
