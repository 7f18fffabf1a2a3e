package repotest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// anchors are the names by which links reach the headings of a page: in lower case, without
// punctuation, spaces as hyphens.
func anchors(page string) map[string]bool {
	code := regexp.MustCompile("(?ms)^```.*?^```")
	drop := regexp.MustCompile(`[^\p{L}\p{N}\- _]`)
	all := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(code.ReplaceAllString(page, ""), -1) {
		all[strings.ReplaceAll(drop.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
	}
	return all
}

// Links from one document to another, to a heading, or to a file, lead somewhere.
func TestLinks(t *testing.T) {
	files, err := filepath.Glob("docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	specs, err := filepath.Glob("docs/spec/*.md")
	if err != nil || len(specs) == 0 {
		t.Fatalf("no pages in docs/spec: %v", err)
	}
	index := read(t, "docs/spec.md")
	for _, page := range specs {
		if !strings.Contains(index, "](spec/"+filepath.Base(page)+")") {
			t.Errorf("docs/spec.md does not link %s", page)
		}
	}
	files = append(files, specs...)
	link := regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]*))?\)`)
	found, headings := 0, 0
	for _, file := range append(files, "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "configs/README.md") {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(string(b), -1) {
			if strings.ContainsAny(m[1], " \n") || m[1]+m[2] == "" {
				continue
			}
			found++
			target := filepath.Join(filepath.Dir(file), m[1])
			if m[1] == "" {
				target = file
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", file, err)
			} else if m[2] != "" {
				headings++
				if !anchors(read(t, target))[m[2]] {
					t.Errorf("%s: %s has no heading #%s", file, target, m[2])
				}
			}
		}
	}
	if found < 20 || headings < 5 {
		t.Errorf("only %d links found, %d of them to headings", found, headings)
	}
}
