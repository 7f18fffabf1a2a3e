package repotest

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// sectionList matches section numbers as headings and citations list them: "4.1 to 4.3, 8 and 9".
const sectionList = `\d+(?:\.\d+)*(?:(?:, | and | or | to )\d+(?:\.\d+)*)*`

var (
	sectionOrRange = regexp.MustCompile(`(\d+(?:\.\d+)*)(?: to (\d+(?:\.\d+)*))?`)
	headingLabel   = regexp.MustCompile(`(?m)^#+ .*\((` + sectionList + `)\)$`)
	indexRow       = regexp.MustCompile(`(?m)^\| (` + sectionList + `) \|.*`)
	linkedPage     = regexp.MustCompile(`\]\(([^)#]+)`)

	lineBreak = regexp.MustCompile(`\s*\n\s*(?:(?://|#|\*) )?`)
	// The first group names another document, whose sections are not ours.
	citation = regexp.MustCompile(`((?:RFC|FIPS|SP|ePrint) [\w/-]+,? |uae\.md )?(?:[Ss]ections?|spec\.md\)?) (` + sectionList + `)( of the paper)?`)
	// The pages of the specification also cite by the number alone: "(8.4)", "as in 6.2".
	bareCitation = regexp.MustCompile(`[^\w\]]\((\d+\.` + sectionList + `)\)|\b(?:in|of) (\d+\.` + sectionList + `)[.,:;)]\s`)
)

// sections returns the numbers of a list, with its ranges expanded.
func sections(list string) (numbers []string) {
	for _, m := range sectionOrRange.FindAllStringSubmatch(list, -1) {
		first, last := m[1], m[2]
		numbers = append(numbers, first)
		if last == "" {
			continue
		}
		chapter := first[:strings.LastIndex(first, ".")+1]
		from, _ := strconv.Atoi(strings.TrimPrefix(first, chapter))
		to, _ := strconv.Atoi(strings.TrimPrefix(last, chapter))
		for i := from + 1; i < to; i++ {
			numbers = append(numbers, fmt.Sprint(chapter, i))
		}
		numbers = append(numbers, last)
	}
	return numbers
}

// citedSections returns the sections of the specification that a file cites.
func citedSections(file, text string) (numbers []string) {
	text = lineBreak.ReplaceAllString(text, " ")
	for _, m := range citation.FindAllStringSubmatch(text, -1) {
		if m[1] == "" && m[3] == "" {
			numbers = append(numbers, sections(m[2])...)
		}
	}
	if path.Dir(file) == "docs/spec" {
		for _, m := range bareCitation.FindAllStringSubmatch(text, -1) {
			numbers = append(numbers, sections(m[1]+m[2])...)
		}
	}
	// Our numbers have at most two parts.
	return slices.DeleteFunc(numbers, func(number string) bool { return strings.Count(number, ".") > 1 })
}

// hasSection reports whether a heading of the page is labelled with the number or, for a whole
// chapter, with one of its sections.
func hasSection(page, number string) bool {
	for _, m := range headingLabel.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		for _, label := range sections(m[1]) {
			if label == number || strings.HasPrefix(label, number+".") {
				return true
			}
		}
	}
	return false
}

func TestCitedSections(t *testing.T) {
	for _, c := range []struct{ file, text, want string }{
		{"a.go", "// (docs/spec.md\n\t// section 11.8).", "11.8"},
		{"a.go", "// sections 10.5 and\n// 10.7", "10.5 10.7"},
		{"a.pml", " * (docs/spec.md 8.9 to 8.11,", "8.9 8.10 8.11"},
		{"a.go", "// RFC 9380, section 3.1, and docs/spec/uae.md section 6.4", ""},
		{"a.go", "// (section 6.6.3), (section 5.4 of the paper)", ""},
		{"docs/spec/messages.md", "A node checks (8.4, 9) as in 6.2. It waits 0.5 s.", "8.4 9 6.2"},
		{"docs/concepts.md", "It is faster (1.6).", ""},
	} {
		if got := strings.Join(citedSections(c.file, c.text), " "); got != c.want {
			t.Errorf("%q: got %q, want %q", c.text, got, c.want)
		}
	}
}

// Comments and pages cite the specification by section number. Each such number is in the index
// of docs/spec.md, and every page that the index gives for it has it in a heading.
func TestSectionNumbersResolve(t *testing.T) {
	indexed := map[string]bool{}
	for _, row := range indexRow.FindAllStringSubmatch(read(t, "docs/spec.md"), -1) {
		for _, link := range linkedPage.FindAllStringSubmatch(row[0], -1) {
			page := path.Join("docs", link[1])
			for _, number := range sections(row[1]) {
				chapter, _, _ := strings.Cut(number, ".")
				indexed[number], indexed[chapter] = true, true
				if !hasSection(read(t, page), number) {
					t.Errorf("the index puts section %s into %s, where no heading has that number", number, page)
				}
			}
		}
	}
	found := 0
	for _, file := range ownFiles(t) {
		if !slices.Contains([]string{".go", ".md", ".pml", ".py", ".v"}, path.Ext(file)) {
			continue
		}
		text := read(t, file)
		if path.Dir(file) != "docs/spec" && !strings.Contains(text, "ection") && !strings.Contains(text, "spec.md") {
			continue // much faster than the expressions
		}
		for _, number := range citedSections(file, text) {
			found++
			if !indexed[number] {
				t.Errorf("%s cites section %s, which is not in the index of docs/spec.md", file, number)
			}
		}
	}
	if found < 200 {
		t.Errorf("only %d citations found", found)
	}
}
