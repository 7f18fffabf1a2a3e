package rotation

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Patterns select items by the names that results show. In a pattern, * stands for any text
// without a slash, and all else for itself. A pattern without a slash matches at any depth, and
// one that matches a directory matches all below it. The zero value matches nothing.
type Patterns []Pattern

// A Pattern is one of Patterns.
type Pattern struct {
	text  string
	names *regexp.Regexp
}

// ParsePatterns compiles patterns.
func ParsePatterns(texts []string) (all Patterns, err error) {
	for _, text := range texts {
		path := strings.TrimRight(text, "/")
		if path == "" {
			return nil, errors.New("a pattern is empty; write a name, with * as a wildcard")
		}
		start := `^(\./|/)?`
		if !strings.Contains(path, "/") {
			start = `(^|/)`
		}
		path = strings.TrimPrefix(strings.TrimPrefix(path, "./"), "/")
		names, err := regexp.Compile(start + strings.ReplaceAll(regexp.QuoteMeta(path), `\*`, `[^/]*`) + `(/|$)`)
		if err != nil {
			return nil, fmt.Errorf("pattern %q is not valid UTF-8; write * for the other bytes", text)
		}
		all = append(all, Pattern{text, names})
	}
	return all, nil
}

func (p Pattern) String() string { return p.text }

// Match reports whether the pattern matches a name.
func (p Pattern) Match(name string) bool { return p.names.MatchString(name) }

// Match reports whether any pattern matches a name.
func (all Patterns) Match(name string) bool {
	return slices.ContainsFunc(all, func(p Pattern) bool { return p.Match(name) })
}

func (all Patterns) String() string { return fmt.Sprintf("%q", []Pattern(all)) }
