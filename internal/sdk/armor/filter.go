package armor

import (
	"github.com/tae/tae/internal/cluster/format"
)

// MayHoldObject is a fast filter for small values. It is false only if value is in none of
// this project's formats and Scan finds nothing in it.
func MayHoldObject(value []byte) bool {
	if len(value) > format.VolumeSlot || format.Identify(value) != format.Unknown || newTextCheck(value).zeros > 0 {
		return true
	}
	markers := allMarkers()
	for m, at := markers.index(value, 0); m != nil; m, at = markers.index(value, at+1) {
		if m.form != encoded {
			return true
		}
		// These markers are short and many, so foreign base64 has them by chance.
		if head, _ := m.reveal(value[at:min(len(value), at+lookahead)]); head != nil {
			return true
		}
	}
	return opaqueStart(value[:min(len(value), lookahead)]) != nil
}
