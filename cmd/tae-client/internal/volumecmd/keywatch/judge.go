package keywatch

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/sdk/inner"
)

// A survey is a volume's key, and the nodes' statuses about the keyset with this name.
type survey struct {
	name  string
	key   inner.VolumeKey
	nodes []client.NodeStatus
	state inner.KeysetState
}

// A tally counts the nodes by what they show of the key's epoch.
type tally struct {
	survey
	responding, open, closed, disabled, erased int
	permitting                                 int // let this client decrypt, or do not say
}

func (s survey) tally() tally {
	t := tally{survey: s}
	for _, n := range s.nodes {
		if n.Err != nil {
			continue
		}
		t.responding++
		if n.Rights == nil || slices.Contains(n.Rights[s.name], "decrypt") {
			t.permitting++
		}

		switch shown := s.shownBy(n); {
		case shown[keystate.DestroyedHere], shown[keystate.Destroyed], shown[keystate.Deleted]:
			t.erased++
		case shown[keystate.Disabled]:
			t.disabled++
		case shown[keystate.Closed]:
			t.closed++
		case shown[keystate.Active], shown[keystate.Retired]:
			t.open++
		}
	}
	return t
}

// shownBy returns the states that a node gives the key's epoch, or its whole keyset.
func (s survey) shownBy(n client.NodeStatus) map[keystate.State]bool {
	shown := map[keystate.State]bool{}
	for _, k := range n.Keysets {
		state := keystate.Parse(k.State)
		wholeKeyset := state == keystate.Disabled || state == keystate.Deleted
		if k.ID == s.key.Keyset && (wholeKeyset || k.Epoch == s.key.Epoch) {
			shown[state] = true
		}
	}
	return shown
}

// isErased takes t members: one of them is honest, and their statements end the epoch's service.
func (t tally) isErased() bool { return t.erased >= t.state.T }

// needsUse reports whether an erasure may be pending. One member's word is enough, since each
// erases its share after its own wait, while the others may still serve the key.
func (t tally) needsUse() bool { return t.closed+t.disabled > 0 && !t.isErased() }

// withoutUse judges by the statuses alone.
func (t tally) withoutUse() finding {
	switch {
	case t.isErased():
		return t.found(erased)
	case t.responding < t.state.T:
		return cannotCheck(fmt.Errorf("%d of %d nodes respond to this client; run `tae-client doctor`", t.responding, len(t.nodes)))
	case t.permitting < t.state.T:
		return cannotCheck(fmt.Errorf("this client lacks the right to decrypt under keyset %s", t.name))
	case t.open < t.state.T:
		return cannotCheck(fmt.Errorf("too few nodes show its epoch, %d of keyset ID %s; run `tae-client doctor`", t.key.Epoch, t.key.Keyset))
	}
	return t.found(usable)
}

// afterUse judges by the error of unwrapping the key.
func (t tally) afterUse(err error) finding {
	refused := errors.Is(err, client.ErrEpoch) || errors.Is(err, client.ErrDenied)
	switch {
	case err == nil:
		return t.found(usable)
	case t.permitting < t.state.T: // a request without the right holds nothing
		return t.withoutUse()
	case refused && t.disabled > t.closed:
		return t.found(disabled)
	case refused:
		return t.found(closed)
	}
	return cannotCheck(err)
}

// A condition is what a check says about the key. Each is reported once.
type condition int

const (
	usable condition = iota
	unchecked
	closed
	disabled
	erased
)

// A finding is the result of a check.
type finding struct {
	condition condition
	keyset    string
	epoch     int
	cause     error // of unchecked
}

func (t tally) found(c condition) finding {
	return finding{condition: c, keyset: t.name, epoch: t.key.Epoch}
}

func cannotCheck(cause error) finding { return finding{condition: unchecked, cause: cause} }

// warning describes any condition but usable.
func (f finding) warning() error {
	switch f.condition {
	case closed:
		return fmt.Errorf("the nodes refuse its key, since epoch %d of keyset %s is closed, so it would not open again now; "+
			"rotate the volume with `tae-client rotate`, or ask the operators to run `tae-node keyset close %[2]s --epoch %[1]d --undo`", f.epoch, f.keyset)
	case disabled:
		return fmt.Errorf("the nodes refuse its key, since keyset %s is disabled or awaits deletion, so it would not open again now; "+
			"ask the operators to run `tae-node keyset enable %[1]s`, or stop this server if the volume is to be deleted too", f.keyset)
	case erased:
		return fmt.Errorf("the nodes have erased epoch %d of keyset %s, so it may never open again; "+
			"keep this server running, and copy the content from its socket to a new volume, as with nbdcopy; "+
			"if the keyset still exists and the operators can recall that epoch, rotating the volume is enough", f.epoch, f.keyset)
	}
	return fmt.Errorf("cannot check its key, so this server may not hold an erasure, but it keeps serving: %w", f.cause)
}
