package proofs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Each check of the model of replacement has a mutant, and the specification's table has a row for
// each mutant of that proof. TestMutants in package netsim requires a test to fail for each.
func TestEveryReplacementCheckHasMutant(t *testing.T) {
	_, checks, _ := strings.Cut(string(must(os.ReadFile("Replacement.v"))), "Inductive replacement_check :=")
	checks, _, _ = strings.Cut(checks, "Scheme")
	names := regexp.MustCompile(`\| (\w+)`).FindAllStringSubmatch(checks, -1)
	if len(names) == 0 {
		t.Fatal("Replacement.v has no checks")
	}
	mutants := filepath.Join("..", "testdata", "mutants")
	for _, name := range names {
		pattern := "replace" + strings.ToLower(regexp.MustCompile(`[A-Z]`).ReplaceAllString(name[1], "-$0")) + "*.mutant"
		if len(must(filepath.Glob(filepath.Join(mutants, pattern)))) == 0 {
			t.Errorf("check %s needs a file testdata/mutants/%s", name[1], pattern)
		}
	}

	table := string(must(os.ReadFile(filepath.Join("..", "docs", "spec", "tests.md"))))
	for _, file := range must(filepath.Glob(filepath.Join(mutants, "replace-*.mutant"))) {
		name := strings.TrimSuffix(filepath.Base(file), ".mutant")
		if !strings.Contains(table, "`"+name+"`") {
			t.Errorf("docs/spec/tests.md has no row for the mutant %s", name)
		}
	}
}
