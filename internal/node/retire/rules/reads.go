package rules

// storingTime is how long a pass may take to store the objects that the nodes have rotated, in nanoseconds. Reads of
// those objects fail meanwhile, so on a busy store the last read comes just after the rotation that ends the failures.
const storingTime = 60e9

// Ages are the times since a member last saw some events in an epoch, in nanoseconds by its own clock. None
// is negative, and that of an event which never happened is the largest value.
type Ages struct {
	Read     int64
	Rotation int64 // of an object out of the epoch, by a reporter's pass
	Clean    int64 // the beginning of the oldest of the reporters' last passes, if none has left anything in the epoch
}

// A RefusedRead is what a node knows about a wait that a read has held (docs/spec/retirement.md).
type RefusedRead struct {
	Facts // N, T and Members

	// These are in nanoseconds, and end when the poll began.
	Waited    int64 // since the held wait was ordered
	FirstRead int64 // since the read that has set the hold

	PollTime int64 // a member may have measured its ages so much later
}

// An Answer says what the passes have made of a refused read.
type Answer string

// The answers. They are part of the JSON output.
const (
	NoCleanPass Answer = "no_clean_pass" // none has followed the last read
	NoRotation  Answer = "no_rotation"   // one has, but the object is probably in no listed store
	Answered    Answer = "answered"
)

// Answer goes by t members, of which one is honest. A clean pass alone proves nothing: the rotator makes one after
// every refused read, also if the object is in none of its stores.
func (r RefusedRead) Answer() Answer {
	lastRead := r.lastRead()
	passed := func(m Member) bool { return m.Ages.Clean < lastRead }
	answered := func(m Member) bool { return passed(m) && r.rotatedFor(m, lastRead) }
	switch {
	case r.count(passed) < max(r.T, 1):
		return NoCleanPass
	case r.count(answered) < max(r.T, 1):
		return NoRotation
	}
	return Answered
}

// lastRead returns the lowest age that the last read at any member may have.
func (r RefusedRead) lastRead() int64 {
	age := r.FirstRead
	for _, m := range r.Members {
		if m.Err == nil {
			age = min(age, m.Ages.Read-r.PollTime)
		}
	}
	return age
}

// rotatedFor reports whether a member has seen a pass rotate what a read of this age may have asked for. An earlier
// rotation does not count, since the read failed despite it.
func (r RefusedRead) rotatedFor(m Member, read int64) bool {
	withinWait := m.Ages.Rotation < r.Waited
	return withinWait && m.Ages.Rotation-storingTime <= read
}

// EndsHold reports whether the node begins the wait anew by itself.
func (r RefusedRead) EndsHold() bool { return r.recallable() && r.Answer() == Answered }

// NeedsOperator reports whether no later pass may end the hold. If the passes since a read have found nothing to
// rotate, a later one that does has found other objects. That takes so many members that fewer than t are left, since
// a member sees only the rotations of its own quorums. The last read alone would not do, since reads may go on.
func (r RefusedRead) NeedsOperator() bool {
	foundNothing := func(read int64) bool {
		return r.count(func(m Member) bool { return m.Ages.Clean < read && !r.rotatedFor(m, read) }) > r.N-r.T
	}
	withoutArchive := r.count(func(m Member) bool { return !m.Archives })
	return withoutArchive > 0 || foundNothing(r.FirstRead) || foundNothing(r.lastRead())
}
