// Package pace spaces out work whose cost grows with the number of keysets, so that its share of
// the time does not.
package pace

import "time"

const (
	// Few is the number of items up to which such work is done at once.
	Few = 32

	perItem = 2500 * time.Microsecond
	longest = 5 * time.Second
)

// Pause returns the time between two runs of work that looks at all items: 0 for few, and at most 5 s.
func Pause(items int) time.Duration {
	if items <= Few {
		return 0
	}
	return min(time.Duration(items)*perItem, longest)
}
