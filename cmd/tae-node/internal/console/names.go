package console

import (
	"cmp"
	"strings"
)

// namePatterns returns the patterns that the text of a filter stands for. Commas separate its terms.
// A term with * is a pattern already, and any other is a part of a name.
func namePatterns(filter string) (patterns []string) {
	for term := range strings.SplitSeq(strings.ToLower(filter), ",") {
		term = strings.TrimSpace(term)
		switch {
		case strings.Contains(term, "*"):
			patterns = append(patterns, term)
		case term != "":
			patterns = append(patterns, "*"+term+"*")
		}
	}
	return patterns
}

// compareNames orders the numbers in names by their values, so that tenant-2 precedes tenant-10.
func compareNames(a, b string) int {
	for x, y := a, b; ; {
		if x == "" || y == "" {
			return cmp.Or(len(x)-len(y), strings.Compare(a, b)) // the names may differ in leading zeros
		}
		m, n := leadingDigits(x), leadingDigits(y)
		order := cmp.Compare(x[0], y[0])
		if m != "" && n != "" {
			order = compareNumbers(m, n)
		}
		if order != 0 {
			return order
		}
		x, y = x[max(len(m), 1):], y[max(len(n), 1):]
	}
}

func leadingDigits(text string) string {
	end := 0
	for end < len(text) && '0' <= text[end] && text[end] <= '9' {
		end++
	}
	return text[:end]
}

// compareNumbers compares decimal numbers of any length.
func compareNumbers(m, n string) int {
	m, n = strings.TrimLeft(m, "0"), strings.TrimLeft(n, "0")
	return cmp.Or(len(m)-len(n), strings.Compare(m, n))
}
