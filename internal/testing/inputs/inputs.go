// Package inputs keeps go test from reusing a result that a change has outdated. Its cache knows the
// files that a test opens, but not those that a child process reads: sources, guides and scripts.
// So a test that starts a process depends on the whole module.
package inputs

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

var (
	// The times of files come from a coarser clock, so a change just after the start can look earlier.
	started          = time.Now().Add(-2 * time.Second)
	packageDir, _    = os.Getwd() // before a test changes it
	outsideVariables = []string{"TEST_TAE_E2E_BIN", "TEST_TAE_E2E_OLD", "TEST_TAE_NODE"}
)

// Declare makes the result of the test's package depend on the module.
func Declare(t testing.TB) {
	t.Cleanup(func() {
		// While tests run, go test records what this reads.
		if _, err := survey(); err != nil {
			t.Error(err)
		}
	})
}

// Run is Declare for a TestMain, whichever tests are selected. It returns the exit code of tests,
// which is m.Run or a function that calls it.
func Run(tests func() int) int {
	code := tests()
	if err := appendToRecord(); err != nil {
		fmt.Println("declaring the tests' inputs:", err)
		return 1
	}
	return code
}

// appendToRecord writes to the record itself, because go test records nothing in TestMain.
func appendToRecord() error {
	lines, err := survey()
	if err != nil || lines == nil || recordFile() == "" {
		return err
	}
	record, err := os.OpenFile(recordFile(), os.O_WRONLY|os.O_APPEND, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // no test ran, or the result is not to be kept
	}
	if err != nil {
		return err
	}
	_, err = record.Write(lines)
	return errors.Join(err, record.Close())
}

// recordFile names the file in which go test expects the inputs. It is empty if nothing will be cached.
func recordFile() string { return flag.Lookup("test.testlogfile").Value.String() }

// survey reads every folder of the module, which covers the sizes and times of its files, and returns
// what it has read as lines of the record. If that cannot stand for what the tests saw, it deletes the
// record, so that the result is not cached, and returns no lines.
func survey() (lines []byte, err error) {
	root, err := ModuleRoot()
	if err != nil {
		return nil, err
	}
	reusable := true
	for _, name := range outsideVariables {
		lines = fmt.Appendf(lines, "getenv %s\n", name)
		if os.Getenv(name) != "" {
			reusable = false // go test does not look at programs outside the module
		}
	}
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == root { // the root's entries include .git, which changes all the time
			return err
		}
		if path == filepath.Join(root, ".git") || path == filepath.Join(root, "bin") {
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		if entry.IsDir() || filepath.Dir(path) == root {
			lines = fmt.Appendf(lines, "open %s\n", path)
		}
		info, err := entry.Info()
		if err == nil && info.ModTime().After(started) {
			reusable = false // go test would take this version for the one that was tested
		}
		return err
	})
	if err == nil && reusable {
		return lines, nil
	}
	if err := os.Remove(recordFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return nil, nil
}

// ModuleRoot returns the nearest directory with a go.mod, from the working directory upward.
func ModuleRoot() (string, error) {
	for dir := packageDir; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("%s is in no module", packageDir)
}
