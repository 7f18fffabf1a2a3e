package config

import (
	"slices"
	"strings"
)

// IsKeysetPattern reports whether a policy may have an entry of this name: a keyset, a
// prefix followed by *, or * alone.
func IsKeysetPattern(pattern string) bool {
	return pattern == AnyKeyset || namePattern().MatchString(strings.TrimSuffix(pattern, AnyKeyset))
}

// Covers reports whether a pattern matches a keyset, or all that a narrower pattern matches.
func Covers(pattern, keyset string) bool {
	prefix, wildcard := strings.CutSuffix(pattern, AnyKeyset)
	return pattern == keyset || wildcard && strings.HasPrefix(keyset, prefix)
}

// AnyCovers reports whether one of the patterns matches a keyset.
func AnyCovers(patterns []string, keyset string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return Covers(pattern, keyset) })
}

// RightsFor returns the most specific of a client's entries that covers a keyset or pattern.
func RightsFor(entries map[string]PolicyRights, keyset string) PolicyRights {
	if rights, ok := entries[keyset]; ok {
		return rights
	}
	var pattern [65]byte // the longest name and *; on the stack, since this runs for each request
	for n := copy(pattern[:64], keyset); n >= 0; n-- {
		pattern[n] = '*'
		if rights, ok := entries[string(pattern[:n+1])]; ok {
			return rights
		}
	}
	return PolicyRights{}
}
