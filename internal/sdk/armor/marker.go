package armor

import (
	"bytes"
	"sync"
)

// A marker is a string of at least three bytes that announces an object in some form.
type marker struct {
	bytes     []byte
	form      form
	zeros     int
	encodings []encoding // of the form encoded: those that begin with these bytes
}

// textMarkers returns the markers of text in UTF-8, UTF-16 and UTF-32.
func textMarkers(text string, f form) (list []marker) {
	for _, zeros := range []int{0, 1, 3} {
		list = append(list, marker{bytes: widen(nil, []byte(text), zeros)[zeros:], form: f, zeros: zeros})
	}
	return list
}

// A markerSet finds any of its markers in one pass, by a hash of their first three bytes.
type markerSet struct {
	groupOf [1 << 16]uint16
	groups  [][]marker // the first is empty
}

// lazyMarkers defers the work to the first search, which most commands never make.
func lazyMarkers(list func() []marker) func() *markerSet {
	return sync.OnceValue(func() *markerSet {
		set := &markerSet{groups: make([][]marker, 1)}
		for _, m := range list() {
			group := &set.groupOf[hashThree(uint32(m.bytes[0])<<16|uint32(m.bytes[1])<<8|uint32(m.bytes[2]))]
			if *group == 0 {
				*group, set.groups = uint16(len(set.groups)), append(set.groups, nil)
			}
			set.groups[*group] = append(set.groups[*group], m)
		}
		return set
	})
}

// hashThree hashes the three low bytes of window.
func hashThree(window uint32) uint16 { return uint16(window << 8 * 0x9e3779b1 >> 16) }

// index returns the first marker in b that begins at from or later, and its position.
func (set *markerSet) index(b []byte, from int) (*marker, int) {
	if from+2 >= len(b) {
		return nil, 0
	}
	window := uint32(b[from])<<8 | uint32(b[from+1])
	for i, c := range b[from+2:] {
		window = window<<8 | uint32(c)
		if group := set.groupOf[hashThree(window)]; group != 0 {
			for j := range set.groups[group] {
				if m := &set.groups[group][j]; bytes.HasPrefix(b[from+i:], m.bytes) {
					return m, from + i
				}
			}
		}
	}
	return nil, 0
}
