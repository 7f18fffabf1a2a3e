package repotest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestIndexListsEveryPage(t *testing.T) {
	index, specification, pages := read(t, "docs/README.md"), read(t, "docs/spec.md"), 0
	for _, file := range ownFiles(t) {
		page, inDocs := strings.CutPrefix(file, "docs/")
		if !inDocs || !strings.HasSuffix(page, ".md") || page == "README.md" {
			continue
		}
		pages++
		if strings.HasPrefix(page, "spec/") {
			if !strings.Contains(specification, "]("+page+") ") {
				t.Errorf("docs/spec.md does not list %s with its purpose", page)
			}
		} else if !regexp.MustCompile(`\]\(` + regexp.QuoteMeta(page) + `\) \| [^|\s]`).MatchString(index) {
			t.Errorf("docs/README.md has no row with %s and its purpose", page)
		}
	}
	if pages < 50 {
		t.Errorf("only %d pages found", pages)
	}
}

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
