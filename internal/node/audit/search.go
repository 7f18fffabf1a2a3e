package audit

import (
	"bytes"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/wildcard"
)

// A Query selects decryptions and rotations of objects, or the entries of requests. Zero fields match everything.
type Query struct {
	Objects          []string // audit IDs; each also matches the object's IDs in other epochs
	Requests         []string // hashes, for SearchRequests
	Refused          bool     // only refused requests, for SearchRequests
	Ops              []string
	Clients, Keysets []string  // names or patterns
	Since, Until     time.Time // Since is inclusive, Until exclusive

	Keys []string // KeyIDs
	// WithoutKey, if set, is called for each entry that is left out only because it names no key.
	WithoutKey func()
	// Computation, if set, is called by Search for each matching entry of a computation. Such an
	// entry names no object, and so is no Access.
	Computation func(*Line)

	Repeated map[string]int // from a Report: these lines are left out
}

// An Access is one node's part in the decryption or rotation of one object.
type Access struct {
	Time      string `json:"ts"`
	Node      string `json:"node"`
	Seq       uint64 `json:"seq"`
	Client    string `json:"client"`
	Op        string `json:"op"`
	Keyset    string `json:"keyset"`
	Epoch     int    `json:"epoch"`
	Object    string `json:"object"`
	RotatedTo string `json:"rotated_to,omitempty"`
	Key       string `json:"key,omitempty"`
	Address   string `json:"address,omitempty"`
}

// Search passes the matching accesses to found, in the order of the files, which it reads
// several times. It returns how many requests could affect the result but were logged by a
// version that wrote no audit IDs.
//
// Search ignores damaged lines, because the rest of a damaged log is still evidence. Only
// Survey tells whether the result is complete.
func Search(files []string, q Query, found func(Access) error) (unidentified int, err error) {
	// The passes alternate in direction: one follows all links to earlier files, and the next all
	// links to later ones. The first goes backward, since users have an object's present ID.
	order := distinct(files)
	wanted, err := lineage(q.Objects, func(visit func(*Line) error) error {
		slices.Reverse(order)
		return q.eachLineWith(order, `"rotated_to"`, "", visit)
	})
	if err != nil {
		return 0, err
	}
	since := newCutoff(q.Since)
	if len(wanted) > 0 {
		since = "" // earlier rotations matter
	}
	err = q.eachLineWith(files, `"result":"ok"`, since, func(l *Line) error {
		if q.Computation != nil && q.matchesComputation(l) && q.selectKey(l) {
			q.Computation(l)
		}
		matches := q.matches(l)
		// Anybody's rotation may be the missing link to an earlier ID.
		if len(l.Objects)+l.Rejected == 0 && (matches || l.Op == "rotate" && len(wanted) > 0) {
			unidentified++
		}
		isWanted := func(id string) bool { return len(wanted) == 0 || wanted[id] }
		if !matches || !slices.ContainsFunc(l.Objects, isWanted) {
			return nil
		}
		if !q.selectKey(l) {
			return nil
		}
		for i, id := range l.Objects {
			if !isWanted(id) {
				continue
			}
			a := Access{Time: l.Time, Node: l.Node, Seq: l.Seq, Client: l.Client, Op: l.Op, Keyset: l.Keyset, Epoch: l.Epoch, Object: id, Key: l.Key, Address: l.Address}
			if i < len(l.RotatedTo) {
				a.RotatedTo = l.RotatedTo[i]
			}
			if err := found(a); err != nil {
				return err
			}
		}
		return nil
	})
	return unidentified, err
}

func (q *Query) matches(l *Line) bool { return (l.Op == "decrypt" || l.Op == "rotate") && q.Admits(l) }

// matchesComputation counts the steps of a job as decryptions, since its reader learns the results.
// The request for a public key, with which a source encrypts, reveals nothing.
func (q *Query) matchesComputation(l *Line) bool {
	ofJob := l.Op == "compute-begin" || l.Op == "compute-part"
	if !ofJob || len(q.Objects) > 0 {
		return false
	}

	asDecryption := *l
	asDecryption.Op = "decrypt"
	return q.Admits(&asDecryption)
}

// Admits applies the filters that all searches have: time, result, keyset, operation and client.
func (q *Query) Admits(l *Line) bool {
	at, err := time.Parse(time.RFC3339Nano, l.Time)
	if err == nil && (at.Before(q.Since) || !q.Until.IsZero() && !at.Before(q.Until)) {
		return false
	}
	if q.Refused && !l.refused() {
		return false
	}
	return wildcard.Admits(q.Keysets, l.Keyset) && passes(q.Ops, l.Op) && wildcard.Admits(q.Clients, l.Client)
}

func passes(filter []string, value string) bool {
	return len(filter) == 0 || slices.Contains(filter, value)
}

// selectKey applies the filter by key to an entry that passes all others.
func (q *Query) selectKey(l *Line) bool {
	if len(q.Keys) > 0 && l.Key == "" && q.WithoutKey != nil {
		q.WithoutKey()
	}
	return passes(q.Keys, l.Key)
}

// lineage returns ids and all IDs that rotations link to them. It repeats its pass until
// nothing is new, since the links of all objects need not fit in memory.
func lineage(ids []string, eachRotation func(visit func(*Line) error) error) (map[string]bool, error) {
	linked := map[string]bool{}
	for _, id := range ids {
		linked[id] = true
	}
	for known := 0; known < len(linked); {
		known = len(linked)
		err := eachRotation(func(l *Line) error {
			for i := range min(len(l.Objects), len(l.RotatedTo)) {
				if from, to := l.Objects[i], l.RotatedTo[i]; linked[from] || linked[to] {
					linked[from], linked[to] = true, true
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return linked, nil
}

// overlaps reports whether the period of q has a time between from and to.
func (q *Query) overlaps(from, to time.Time) bool {
	return !to.Before(q.Since) && (q.Until.IsZero() || from.Before(q.Until))
}

// eachLineWith visits the well-formed lines from since on that contain text, and parses no others.
func (q *Query) eachLineWith(files []string, text string, since cutoff, visit func(*Line) error) error {
	for _, name := range distinct(files) {
		var stopped error
		repeated := q.Repeated[name]
		err := scanEntries(name, func(number int, b []byte) error {
			if _, earlier := since.earlier(b); number > repeated && !earlier && bytes.Contains(b, []byte(text)) {
				if line, err := parse(b); err == nil {
					stopped = visit(line)
				}
			}
			return stopped
		})
		if stopped != nil || unreadable(err) {
			return err
		}
	}
	return nil
}
