package repotest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Readers search the page for their error, so it must follow a message that is reworded.
func TestTroubleshootingQuotesMessages(t *testing.T) {
	var quotes []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllStringSubmatch(read(t, "docs/troubleshooting.md"), -1) {
		quotes = append(quotes, row[1])
	}
	if len(quotes) < 20 {
		t.Fatalf("only %d messages found", len(quotes))
	}
	for _, file := range ownFiles(t) {
		if !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "internal/testing/") {
			continue
		}
		for line := range strings.Lines(read(t, file)) {
			if _, literal, found := strings.Cut(line, `"`); found {
				quotes = slices.DeleteFunc(quotes, func(quote string) bool { return strings.Contains(literal, quote) })
			}
		}
	}
	for _, quote := range quotes {
		t.Errorf("docs/troubleshooting.md quotes %q, which no program has", quote)
	}
}
