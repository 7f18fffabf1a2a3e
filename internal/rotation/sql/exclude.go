package sql

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sql/sqltable"
)

// An exclusion is a pattern [SCHEMA.]TABLE[.COLUMN], in which * stands for any text without
// a dot. A table includes its partitions.
type exclusion struct {
	pattern string
	names   *regexp.Regexp
}

type exclusions []exclusion

func parseExclusions(patterns []string) (all exclusions, err error) {
	for _, pattern := range patterns {
		names, err := regexp.Compile("^" + strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSpace(pattern)), `\*`, `[^.]*`) + "$")
		if err != nil {
			return nil, usage("--exclude: " + err.Error())
		}
		all = append(all, exclusion{pattern, names})
	}
	return all, nil
}

// matches reports whether the pattern names a column or, for "", the whole relation.
func (e exclusion) matches(r sqltable.Relation, column string) bool {
	if column != "" {
		column = "." + column
	}
	names := []string{r.Label(), r.Name}
	for _, qualified := range r.Ancestors {
		_, name, _ := strings.Cut(qualified, ".")
		names = append(names, qualified, name)
	}
	return slices.ContainsFunc(names, func(name string) bool { return e.names.MatchString(name + column) })
}

func (all exclusions) match(r sqltable.Relation, column string) bool {
	return slices.ContainsFunc(all, func(e exclusion) bool { return e.matches(r, column) })
}

// without returns the patterns that do not match.
func (all exclusions) without(r sqltable.Relation, column string) exclusions {
	return slices.DeleteFunc(slices.Clone(all), func(e exclusion) bool { return e.matches(r, column) })
}
