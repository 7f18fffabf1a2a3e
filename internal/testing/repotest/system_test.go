package repotest

import (
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// The commands of make test-system: one for whole packages, and one for single tests.
var (
	wholePackages = regexp.MustCompile(`(?m)^SYSTEM_PACKAGES = ((?:.*\\\n)*.*)$`)
	singleTests   = regexp.MustCompile(`(?m)^\tgo test -tags system .* -run '(.*)\$' (.*)$`)
)

var (
	systemTag      = regexp.MustCompile(`^//go:build .*\bsystem\b`)
	integrationTag = regexp.MustCompile(`^//go:build .*\bintegration\b`)
	testName       = regexp.MustCompile(`(?m)^func (Test\w+)\(t `)
)

// runsTest reports whether make test-system runs a test of the package in dir.
func runsTest(t *testing.T, makefile, dir, test string) bool {
	t.Helper()
	whole, single := wholePackages.FindStringSubmatch(makefile), singleTests.FindStringSubmatch(makefile)
	if whole == nil || single == nil {
		t.Fatal("the Makefile lacks a command of test-system")
	}

	for pattern := range strings.FieldsSeq(whole[1]) {
		parent, below := strings.CutSuffix("internal/"+pattern, "...")
		if dir == parent || below && strings.HasPrefix(dir, parent) {
			return true
		}
	}
	return slices.Contains(strings.Fields(single[2]), "./"+dir) && regexp.MustCompile(single[1]).MatchString(test)
}

// go test ./... leaves out a file with the tag system without a word, so only the Makefile can run it.
func TestEverySystemTestIsRun(t *testing.T) {
	makefile := read(t, "Makefile")
	found := 0
	must.Succeed(t, filepath.WalkDir(".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, "_test.go") {
			return err
		}
		source := read(t, name)
		if !systemTag.MatchString(source) || integrationTag.MatchString(source) {
			return nil
		}
		dir := path.Dir(filepath.ToSlash(name))
		if dir == "internal/testing/e2e/upgrade" { // make compat runs it
			return nil
		}

		for _, test := range testName.FindAllStringSubmatch(source, -1) {
			found++
			if !runsTest(t, makefile, dir, test[1]) {
				t.Errorf("%s: make test-system does not run %s; add it to the Makefile", name, test[1])
			}
		}
		return nil
	}))
	if found == 0 {
		t.Error("found no system test")
	}

	for dir, test := range map[string]string{"netsim": "TestOther", "volume": "TestMutants", "internal/testing/other": "TestOther"} {
		if runsTest(t, makefile, dir, test) {
			t.Errorf("control: %s in %s counts as run", test, dir)
		}
	}
}
