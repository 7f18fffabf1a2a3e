package repotest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The tests that the threat model names exist, and those that the page on testing names, with
// its scripts.
func TestThreatModelNamesTests(t *testing.T) {
	var all strings.Builder
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		all.Write(source)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	name := regexp.MustCompile("`(Test\\w+)`")
	for _, page := range []string{"design/threat-model.md", "design/testing.md"} {
		text := read(t, filepath.Join("docs", page))
		names := name.FindAllStringSubmatch(text, -1)
		if len(names) < 20 {
			t.Errorf("%s: only %d tests are named", page, len(names))
		}
		for _, m := range names {
			if !strings.Contains(all.String(), "\nfunc "+m[1]+"(") {
				t.Errorf("%s: %s does not exist", page, m[1])
			}
		}
	}
	scripts := 0
	for _, m := range regexp.MustCompile("scripts? ((?:`[a-z0-9]+`(?:, )?)+)").FindAllStringSubmatch(read(t, "docs/design/testing.md"), -1) {
		for _, script := range regexp.MustCompile("[a-z0-9]+").FindAllString(m[1], -1) {
			scripts++
			if _, err := os.Stat(filepath.Join("internal", "testing", "e2e", "testdata", script+".txt")); err != nil {
				t.Errorf("testing.md: %v", err)
			}
		}
	}
	if scripts < 10 {
		t.Errorf("testing.md: only %d scripts are named", scripts)
	}
}
