package armor

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/tae/tae/internal/format"
)

// smallDocument is the size up to which one pass over a document is cheaper than a search for
// each marker.
const smallDocument = 2 << 10

// markersWith has, for the first and the second byte of a marker, a bit for each of the at
// most 64 markers with that byte.
var markersWith = func() (sets [2][256]uint64) {
	for i, m := range allMarkers {
		sets[0][m.bytes[0]] |= 1 << i
		sets[1][m.bytes[1]] |= 1 << i
	}
	return sets
}()

// markersIn returns the markers that occur in doc.
func markersIn(doc []byte) (markers []marker) {
	var candidates uint64
	for i := 1; i < len(doc); i++ {
		candidates |= markersWith[0][doc[i-1]] & markersWith[1][doc[i]]
	}
	for ; candidates != 0; candidates &= candidates - 1 {
		if m := &allMarkers[bits.TrailingZeros64(candidates)]; bytes.Contains(doc, m.bytes) {
			markers = append(markers, *m)
		}
	}
	return markers
}

// markersFor returns the markers to search an unread source for.
func markersFor(src *source) []marker {
	if doc := src.peek(smallDocument); len(doc) < smallDocument {
		return markersIn(doc)
	}
	return slices.Clone(allMarkers)
}

// MayHoldObject is a fast filter for small values. It is false only if value is in none of
// this project's formats and Scan finds nothing in it.
func MayHoldObject(value []byte) bool {
	return len(value) > format.VolumeSlot || format.Identify(value) != format.Unknown ||
		bytes.Contains(value, []byte(magic64)) || // the usual marker, found sooner this way
		len(markersIn(value)) > 0 || opaqueStart(value[:min(len(value), lookahead)]) != nil
}
