package rules

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
)

// Voters returns the nodes whose signatures and reports count: those of the cluster file that are
// not blocked, and are members of each of the keysets. A spare has no share, so it must not help one
// faulty member to rights that t shares would give.
//
// Rules MEMBERS and BLOCKED.
func Voters(nodes, blocked []Key, keysets [][]Key) []Key {
	return slices.DeleteFunc(slices.Clone(nodes), func(node Key) bool {
		lacksNode := func(members []Key) bool { return !slices.Contains(members, node) }
		return slices.Contains(blocked, node) || slices.ContainsFunc(keysets, lacksNode)
	})
}

// A View is what one node knows.
type View struct {
	Cluster string // its name
	Self    Key
	Voters  []Key
	Own     Report
	// Provisional is set if the node took its version while it had no keyset, so that any node counted.
	Provisional bool
	// Reports has the latest report of each other node that responds.
	Reports map[Key]Report
}

// Candidates returns the versions that a node with a keyset may take, the best first.
func (w View) Candidates(unconfirmed bool) []Signed {
	if !unconfirmed && !w.Provisional {
		return w.Newer()
	}
	if confirmed, ok := w.Confirm(); ok {
		return []Signed{confirmed}
	}
	if unconfirmed {
		return nil
	}
	// The operator has ended the wait. If all members have a provisional version, none can confirm
	// another, and only a new one ends that. A faulty member gains nothing: had it not misled this
	// node, the node would take the same versions.
	return w.Newer()
}

// Newer returns the versions that a node may take in place of its own, the best first.
//
// Rules SERIAL, FETCH and REPORTS.
func (w View) Newer() (versions []Signed) {
	for _, v := range w.mentioned() {
		if v.Serial <= w.Own.InForce.Serial || !w.acceptable(v) {
			continue
		}
		if signed := w.Signed(v); len(signed.Signatures) >= v.Approvals || len(w.Holders(v)) >= v.Approvals {
			versions = append(versions, signed)
		}
	}
	return versions
}

// Confirm returns the version with which a node may begin to serve, if its own may be outdated:
// it has joined, was restored, or has strict_start. ok is false while it must wait.
//
// Signatures do not suffice here. The node may have missed a version, and a faulty member could
// show it a rival of that one, made of an approval that an operator has abandoned.
//
// Rules WAIT and SAME.
func (w View) Confirm() (_ Signed, ok bool) {
	own, trusted := w.Own.InForce, w.TrustsOwn()
	for _, v := range w.mentioned() {
		switch {
		case len(w.Holders(v)) < max(v.Approvals, w.Own.Required):
		case v == own.Version, trusted && own.Serial > v.Serial:
			return own, true
		case w.acceptable(v):
			return w.Signed(v), true
		case v.HasFile():
		// The others have left. Only this node's operator may do so here, since its own files may
		// list clients that the version has removed.
		case !trusted || !own.HasFile():
			return w.Signed(v), true
		case own.Serial == v.Serial:
			return own, true
		}
	}

	// All members may be waiting, as after a power failure. If each has responded, none has a later
	// version than the newest that they report.
	var reported []Version
	if trusted {
		reported = append(reported, own.Version)
	}
	for _, voter := range w.others() {
		report, responded := w.Reports[voter]
		if !responded {
			return Signed{}, false
		}
		reported = append(reported, report.InForce.Version)
	}
	reported = newestFirst(reported)
	switch {
	case len(reported) == 0, len(reported) > 1 && reported[0].Serial == reported[1].Serial:
		return Signed{}, false
	case trusted && reported[0] == own.Version:
		return own, true
	}
	return w.Signed(reported[0]), w.proven(reported[0])
}

// TrustsOwn reports whether the node's own version is known to have an honest approval.
func (w View) TrustsOwn() bool { return !w.Provisional || w.proven(w.Own.InForce.Version) }

// IsSpare reports whether a node without keysets lacks those that others have. Its approval would
// count nowhere but on itself.
func (w View) IsSpare() bool {
	serving := 0
	for _, report := range w.Reports {
		if report.Serving && report.Required > 0 {
			serving++
		}
	}
	return serving >= w.Own.Required
}

// acceptable reports whether a version has a file, and took as many approvals as this node requires.
func (w View) acceptable(v Version) bool { return v.HasFile() && v.Approvals >= w.Own.Required }

// proven reports whether a version needs no member's word: it is signed, or is the state before
// any version.
func (w View) proven(v Version) bool {
	return v == Version{} || w.acceptable(v) && len(w.Signed(v).Signatures) >= v.Approvals
}

// Signed returns a version with the valid signatures that voters have made for it, one of each,
// whoever has shown them.
//
// Rules MEMBERS and RELAY.
func (w View) Signed(v Version) Signed {
	bySigner := map[Key]Signature{}
	for _, shown := range w.shown() {
		if shown.Version != v {
			continue
		}
		for _, s := range shown.Signatures {
			_, known := bySigner[s.Signer]
			if !known && slices.Contains(w.Voters, s.Signer) && s.Verify(w.Cluster, v) {
				bySigner[s.Signer] = s
			}
		}
	}
	bySignerKey := func(a, b Signature) int { return bytes.Compare(a.Signer[:], b.Signer[:]) }
	return Signed{v, slices.SortedFunc(maps.Values(bySigner), bySignerKey)}
}

// Holders returns the other voters that serve clients under a version.
func (w View) Holders(v Version) []Key {
	return slices.DeleteFunc(w.others(), func(voter Key) bool {
		report := w.Reports[voter]
		return !report.Serving || report.InForce.Version != v
	})
}

func (w View) others() []Key {
	return slices.DeleteFunc(slices.Clone(w.Voters), func(voter Key) bool { return voter == w.Self })
}

// shown returns the versions and approvals of all nodes, including this one.
func (w View) shown() []Signed {
	all := []Signed{w.Own.InForce, w.Own.Waiting}
	for _, report := range w.Reports {
		all = append(all, report.InForce, report.Waiting)
	}
	return all
}

func (w View) mentioned() (versions []Version) {
	for _, shown := range w.shown() {
		versions = append(versions, shown.Version)
	}
	return newestFirst(versions)
}

// newestFirst sorts versions and drops repetitions. The order among equal serials only makes the
// result repeatable: it never displaces a version that a node has.
func newestFirst(versions []Version) []Version {
	slices.SortFunc(versions, func(a, b Version) int {
		return cmp.Or(cmp.Compare(b.Serial, a.Serial), bytes.Compare(a.File[:], b.File[:]), cmp.Compare(b.Approvals, a.Approvals))
	})
	return slices.Compact(versions)
}
