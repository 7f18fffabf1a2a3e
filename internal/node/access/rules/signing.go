package rules

import (
	"fmt"
	"slices"
)

// MaxSkip is how far a serial may be above the one in force. It exceeds the Unix time in seconds, and
// is so far below the highest serial that no mistake uses them up.
const MaxSkip uint64 = 1e10

const day = 24 * 60 * 60 // in seconds

// A Signer is a node whose operator is about to approve a file.
type Signer struct {
	InForce, Waiting Version
	Skip             bool  // the operator has passed --skip
	Now              int64 // Unix time in seconds
}

// CheckNext returns why the node must not sign next. The operator reviews the difference to the
// version in force, so a file that repeats a serial, or skips one by accident, could undo a change unseen.
//
// Rules BASE and FLOOR.
func (s Signer) CheckNext(next Version) error {
	inForce, following := s.InForce, s.InForce.Serial+1
	switch {
	case next.Serial < s.Waiting.Serial && s.Waiting.Serial > following:
		return fmt.Errorf("serial: is %d, but this node's approval of version %d is waiting, and a faulty member could still complete it; "+
			"give the right file the serial %[2]d, and approve it with --skip", next.Serial, s.Waiting.Serial)
	case next.Serial > inForce.Serial+MaxSkip:
		return fmt.Errorf("serial: is %d, but even with --skip it may be at most %d; after a restore, use the Unix time in seconds", next.Serial, inForce.Serial+MaxSkip)
	case next.Serial == following, next.Serial > following && s.Skip:
		return nil
	case next.Serial > following && !inForce.HasFile():
		return fmt.Errorf("serial: is %d, but this node has no version in force, so it must be %d; if the other members have one, see `tae-node access status`. %s",
			next.Serial, following, s.RecoveryAdvice(next))
	case next.Serial > following:
		return fmt.Errorf("serial: is %d, but version %d is in force on this node, so it must be %d; if the other members have a later one, see `tae-node access status`. %s",
			next.Serial, inForce.Serial, following, s.RecoveryAdvice(next))
	case !inForce.HasFile():
		return fmt.Errorf("serial: is %d, but this node has left version %d, so it must be %d", next.Serial, inForce.Serial, following)
	case next.Serial < inForce.Serial:
		return fmt.Errorf("serial: is %d, but version %d is in force, so this file is outdated; start from `tae-node access export`, and give it the serial %d",
			next.Serial, inForce.Serial, following)
	case next.File == inForce.File:
		return fmt.Errorf("serial: version %d is in force with %d approvals; to approve it with %d, give it the serial %d", inForce.Serial, inForce.Approvals, next.Approvals, following)
	}
	return fmt.Errorf("serial: version %d is in force with other content; check that the file has its changes, which `tae-node access export` prints, and give it the serial %d",
		inForce.Serial, following)
}

// RecoveryAdvice says how to give a file a serial above all earlier ones, which a restored node does
// not know. With a lower one, a returning node would bring its own file back.
//
// Rule ABOVE.
func (s Signer) RecoveryAdvice(next Version) string {
	return fmt.Sprintf("After a restore, never lower the serial. Take the newest file that any operator has, not this node's export. "+
		"Write `serial: %d`, and have all approve that same file with `--skip`.", max(s.Now, int64(next.Serial)))
}

// FollowsAdvice reports whether next has its serial from RecoveryAdvice of the last day. Repeating the
// advice would then give each operator another serial.
func (s Signer) FollowsAdvice(next Version) bool {
	skips := s.Skip && next.Serial > s.InForce.Serial+1 // the version in force may be from a recovery of that day too
	return skips && int64(next.Serial) >= s.Now-day
}

// OutranksRecovery reports whether next skips to a serial far above the Unix time, such as a date. A later
// recovery by RecoveryAdvice could then have a lower one.
func (s Signer) OutranksRecovery(next Version) bool {
	return next.Serial > s.InForce.Serial+1 && int64(next.Serial) > s.Now+day
}

// CutOff reports whether next would take away all rights on a keyset with threshold t.
//
// Rule THRESHOLD.
func CutOff(inForce, next Version, t int) bool {
	usable := !inForce.HasFile() || t <= inForce.Approvals
	return usable && t > next.Approvals
}

// A Claim is a node's word that it serves a keyset, with the members of the certificate that it shows.
type Claim struct {
	Node    Key
	Members []Key
}

// ApproversWithout takes the claims about one keyset, at most one of each node. It returns the voters that
// serve it without this node, if they are enough for a version, and otherwise nil. They would not
// count this node's approval, which could then put a version in force here alone.
func (w View) ApproversWithout(claims []Claim) (approvers []Key) {
	for _, c := range claims {
		servesWithout := slices.Contains(c.Members, c.Node) && !slices.Contains(c.Members, w.Self)
		if servesWithout && slices.Contains(w.Voters, c.Node) {
			approvers = append(approvers, c.Node)
		}
	}
	if len(approvers) < w.Own.Required {
		return nil
	}
	return approvers
}
