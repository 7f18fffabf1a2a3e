package inventory

import "time"

// firstReadPause follows the first pass that a refused read has started.
const firstReadPause = 8 * time.Second

// readPauses limits the passes that refused reads start, by keyset. The object that is read may be in no
// listed store, so that no pass helps.
type readPauses map[string]readPause

type readPause struct {
	length  time.Duration // from the end of a pass to the next
	refused time.Time     // the last poll that showed a refused read
}

// due takes a poll, in which some keysets had a refused read since the last pass began, and reports whether
// a pass begins now. That quadruples the pause of each of them, since it is for all. A pause of interval leaves
// only the regular passes, until the keyset has had no refused read for that long.
func (p readPauses) due(refused []string, lastPass, now time.Time, interval time.Duration) (due bool) {
	for _, keyset := range refused {
		length := p[keyset].length
		p[keyset] = readPause{length, now}
		if length < interval && now.Sub(lastPass) >= length {
			due = true
		}
	}
	for keyset, pause := range p {
		if now.Sub(pause.refused) >= interval {
			delete(p, keyset)
		}
	}
	if !due {
		return false
	}

	for _, keyset := range refused {
		p[keyset] = readPause{min(max(4*p[keyset].length, firstReadPause), interval), now}
	}
	return true
}
