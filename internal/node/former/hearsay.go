package former

import "github.com/tae/tae/protocol"

// Hearsay is what the other nodes say that one node has had of a keyset.
type Hearsay struct {
	// Epochs has, by the key of the node that says so, the last epoch, or 0 if it never was a member.
	Epochs map[[32]byte]uint16
	// OneSuffices is set if the result only decides whether to make a new epoch.
	OneSuffices bool
}

// lastEpoch returns the highest epoch that any node names, so that no liar can hide one that an honest node
// knows of. ok is false unless t members, and so an honest one, name that epoch.
func (h Hearsay) lastEpoch(t *protocol.Terms) (highest uint16, ok bool) {
	for _, epoch := range h.Epochs {
		highest = max(highest, epoch)
	}
	witnesses := 0
	for _, member := range t.Members {
		if epoch, said := h.Epochs[member]; said && epoch == highest {
			witnesses++
		}
	}
	return highest, witnesses >= t.T || h.OneSuffices && len(h.Epochs) > 0
}
