package repotest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every format starts with four letters of its own: what is read must never be taken for
// something else.
func TestFormatNamesAreUnique(t *testing.T) {
	magic := regexp.MustCompile(`[mM]agic\s*=\s*"((?:TAE|UAE)[A-Z])`)
	seen := map[string]string{}
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, m := range magic.FindAllSubmatch(b, -1) {
			name := string(m[1])
			if seen[name] != "" {
				t.Errorf("%s and %s both name their format %s", seen[name], path, name)
			}
			seen[name] = path
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(seen) < 10 {
		t.Errorf("only %d formats found: %v", len(seen), seen)
	}
}
