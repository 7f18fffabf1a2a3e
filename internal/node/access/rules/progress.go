package rules

// Progress is how far a change has come on one node.
type Progress int

// A change is complete when it is Settled on every node that is not blocked.
const (
	Lacking    Progress = iota // the node has another version in force, or none
	Threatened                 // a faulty member could complete its waiting approval, which would win
	Settled
)

// ProgressOf returns the progress of a change on a node with these two versions.
//
// Limit OPEN.
func ProgressOf(change, inForce, waiting Version) Progress {
	switch {
	case inForce.File != change.File:
		return Lacking
	case waiting.Serial > change.Serial:
		return Threatened
	}
	return Settled
}

// Diverges reports whether another node has a file in force that is neither this node's nor an earlier one.
func Diverges(own, other Version) bool {
	return other.HasFile() && other.File != own.File && other.Serial >= own.Serial
}

// Displaces reports whether taking a version drops a waiting approval of another file.
func Displaces(taken, waiting Version) bool {
	return waiting.HasFile() && Diverges(waiting, taken)
}
