// Package wildcard matches names against the patterns with which people search for them.
package wildcard

import "strings"

// Match reports whether pattern matches the whole name. A * stands for any text, and nothing else is special.
func Match(pattern, name string) bool {
	part, pattern, more := strings.Cut(pattern, "*")
	if !more {
		return name == part
	}
	name, found := strings.CutPrefix(name, part)
	for found {
		part, pattern, more = strings.Cut(pattern, "*")
		if !more {
			return strings.HasSuffix(name, part)
		}
		_, name, found = strings.Cut(name, part)
	}
	return false
}

// Admits reports whether a name passes a filter: an empty one, or one with a pattern that matches it.
func Admits(patterns []string, name string) bool {
	for _, pattern := range patterns {
		if Match(pattern, name) {
			return true
		}
	}
	return len(patterns) == 0
}
