package filetree

import (
	"fmt"
	"path"
)

// A Pattern selects inputs by a path with slashes: that of the input if it were copied into the
// output directory.
type Pattern interface {
	fmt.Stringer
	Match(path string) bool
}

const errExcluded = skip("it is excluded")

// excludes reports whether a pattern matches name in dir, and notes all that do.
func (l *listing) excludes(dir, name string) (matched bool) {
	for i, pattern := range l.job.Exclude {
		if pattern.Match(path.Join(dir, name)) {
			l.patternUsed[i] = true
			matched = true
		}
	}
	return matched
}

// warnOfUnusedPatterns points out a misspelled pattern. That is no error, since files come and go.
func (l *listing) warnOfUnusedPatterns() {
	for i, pattern := range l.job.Exclude {
		if !l.patternUsed[i] {
			l.job.warn(fmt.Errorf("exclude pattern %q matches nothing; write a name, or a path as it would be below --output-dir", pattern))
		}
	}
}
