package protocol

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every rule in docs/spec.md section 15.2 has a test and a control,
// every test named there exists, and every game is named there or on a page in docs/spec.
func TestSpecTable(t *testing.T) {
	b, err := os.ReadFile(filepath.Join("..", "docs", "spec.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, security, ok := strings.Cut(string(b), "### 15.2 ")
	if !ok {
		t.Fatal("section 15.2 is missing")
	}
	security, _, _ = strings.Cut(security, "## 16. ")
	tests := map[string]bool{}
	for _, dir := range []string{".", "keygen", "dkg", filepath.Join("..", "dprf"), filepath.Join("..", "sig", "bls"), filepath.Join("..", "taetest"), filepath.Join("..", "internal", "testing", "scenarios", "*"), filepath.Join("..", "client"), filepath.Join("..", "internal", "sdk", "*"), filepath.Join("..", "internal", "node"), filepath.Join("..", "internal", "node", "*"), filepath.Join("..", "uae", "lattice")} {
		files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range regexp.MustCompile(`(?m)^func (Test\w+)\(`).FindAllSubmatch(source, -1) {
				tests[string(m[1])] = true
			}
		}
	}
	name := regexp.MustCompile("`(Test\\w+)`")
	named := map[string]bool{}
	for _, m := range name.FindAllStringSubmatch(security, -1) {
		named[m[1]] = true
		if !tests[m[1]] {
			t.Errorf("the table names %s, which does not exist", m[1])
		}
	}
	pages, _ := filepath.Glob(filepath.Join("..", "docs", "spec", "*.md"))
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range name.FindAllSubmatch(text, -1) {
			named[string(m[1])] = true
		}
	}
	for test := range tests {
		if strings.HasPrefix(test, "TestGame") && !named[test] {
			t.Errorf("%s is in no row of the table", test)
		}
	}
	rows := 0
	for _, line := range strings.Split(security, "\n") {
		if !strings.HasPrefix(line, "| ") || strings.HasPrefix(line, "| rule") {
			continue
		}
		cells := strings.Split(strings.Trim(line, "|"), "|")
		rows++
		if len(cells) != 3 {
			t.Errorf("%d cells: %s", len(cells), line)
			continue
		}
		if !name.MatchString(cells[1]) || strings.TrimSpace(cells[2]) == "" {
			t.Errorf("no test or no control: %s", cells[0])
		}
	}
	if rows < 40 {
		t.Errorf("only %d rows", rows)
	}
}
