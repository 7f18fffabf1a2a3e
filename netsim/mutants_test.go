package netsim_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// mutant is a build with a deliberate fault: in one file, the passage old is replaced by
// new.
type mutant struct{ scenario, file, why, old, new string }

func readMutant(name string) (*mutant, error) {
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	head, rest, ok1 := strings.Cut(string(b), "<<<<\n")
	old, rest, ok2 := strings.Cut(rest, "\n====\n")
	replacement, _, ok3 := strings.Cut(rest, "\n>>>>\n")
	m := &mutant{old: old, new: replacement}
	for line := range strings.Lines(head) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		switch key {
		case "scenario":
			m.scenario = value
		case "file":
			m.file = value
		case "why":
			m.why = value
		default:
			ok1 = false
		}
	}
	if !ok1 || !ok2 || !ok3 || m.scenario == "" || m.file == "" || m.why == "" {
		return nil, fmt.Errorf("%s: not a mutant", name)
	}
	return m, nil
}

// The scenarios detect builds with deliberate faults. If a mutant does not fit the code
// any more, the test fails: adapt the mutant.
func TestMutants(t *testing.T) {
	testtier.Long(t) // builds the program once for each
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(root, "testdata", "mutants", "*.mutant"))
	if err != nil || len(files) < 8 {
		t.Fatal(len(files), err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".mutant"), func(t *testing.T) {
			m, err := readMutant(name)
			if err != nil {
				t.Fatal(err)
			}
			out, err := m.run(t, root)
			switch {
			case err == nil:
				t.Errorf("%s The scenario %s does not find it.", m.why, m.scenario)
			case !bytes.Contains(out, []byte("--- FAIL: TestScenarios/"+m.scenario)):
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}

// run runs the mutant's scenario until a seed fails.
func (m *mutant) run(t *testing.T, root string) ([]byte, error) {
	t.Helper()
	file := filepath.Join(root, filepath.FromSlash(m.file))
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(source), m.old); n != 1 {
		t.Fatalf("the passage is %d times in %s", n, m.file)
	}
	dir := t.TempDir()
	changed := filepath.Join(dir, "changed.go")
	if err := os.WriteFile(changed, []byte(strings.Replace(string(source), m.old, m.new, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {file: changed}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600); err != nil {
		t.Fatal(err)
	}
	flags := []string{"-overlay", filepath.Join(dir, "overlay.json")}
	if strings.Contains(m.scenario, "tae3") {
		return runTransparent(t, root, m.scenario, 200, flags...)
	}
	return runScenario(t, root, m.scenario, 200, flags...)
}
