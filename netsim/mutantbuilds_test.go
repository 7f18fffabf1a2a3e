//go:build system

package netsim_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/transparent"
)

// Scenarios and tests detect deliberate faults.
func TestMutants(t *testing.T) {
	testtier.Costly(t)
	if testing.Short() {
		t.Skip("compiles the module again")
	}
	root, all := readMutants(t)
	builds := newMutantBuilds(t, root, all)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t.Run(name, func(t *testing.T) {
			m := all[name]
			detector := "TestScenarios/" + m.scenario
			if m.test != "" {
				_, detector, _ = strings.Cut(m.test, " ")
			}
			out, err := builds.run(t, m, name)
			switch {
			case err == nil:
				t.Errorf("%s %s does not find it.", m.why, detector)
			case !bytes.Contains(out, []byte("--- FAIL: "+detector)):
				t.Errorf("%v: %s", err, out)
			}
		})
	}
	// A detector that failed in this build anyway would seem to find its mutants.
	t.Run("control", func(t *testing.T) {
		tried := map[string]bool{}
		for _, m := range all {
			if m.test == "" || tried[m.test] {
				continue // a scenario's 200 seeds would take minutes
			}
			tried[m.test] = true
			if out, err := builds.run(t, m, "none"); err != nil {
				t.Errorf("%s fails although no mutant is active: %v: %s", m.test, err, out)
			}
		}
	})
}

// mutantBuilds are test programs that contain all mutants, so that the module is compiled once.
// The mutants exist only in an overlay.
type mutantBuilds struct {
	root, dir, overlay string
	programs           map[mutantProgram]string // the paths of those that are built
}

type mutantProgram struct {
	pkg         string
	transparent bool
}

func newMutantBuilds(t *testing.T, root string, all map[string]*mutant) *mutantBuilds {
	b := &mutantBuilds{root: root, dir: t.TempDir(), programs: map[mutantProgram]string{}}
	write := func(name string, content []byte) (path string) {
		path = filepath.Join(b.dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	replace := map[string]string{}
	for file, source := range mutatedSources(t, root, all) {
		replace[file] = write(fmt.Sprintf("%d.go", len(replace)), []byte(source))
	}
	overlay, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		t.Fatal(err)
	}
	b.overlay = write("overlay.json", overlay)
	return b
}

// run runs m's test, or its scenario until a seed fails, with the mutant of that name active.
func (b *mutantBuilds) run(t *testing.T, m *mutant, active string) ([]byte, error) {
	inputs.Declare(t)
	program := mutantProgram{"./netsim", strings.Contains(m.scenario, "tae3")}
	args := scenarioArgs(m.scenario, 200)
	if pkg, test, ok := strings.Cut(m.test, " "); ok {
		program.pkg = pkg
		args = []string{"-test.failfast", "-test.run", test}
	}
	if b.programs[program] == "" {
		b.programs[program] = b.build(t, program)
	}
	cmd := exec.CommandContext(t.Context(), b.programs[program], append(args, "-test.timeout=20m")...)
	cmd.Dir = filepath.Join(b.root, program.pkg)
	cmd.Env = append(os.Environ(), mutantVar+"="+active)
	return cmd.CombinedOutput()
}

func (b *mutantBuilds) build(t *testing.T, p mutantProgram) (path string) {
	inputs.Declare(t)
	dir, err := os.MkdirTemp(b.dir, "")
	if err != nil {
		t.Fatal(err)
	}
	// Optimizing would take longer than it saves.
	flags := []string{"-overlay", b.overlay, "-gcflags=./...=-N -l -dwarf=false"}
	if p.transparent {
		if path, err = transparent.Build(b.root, p.pkg, dir, flags...); err != nil {
			t.Fatal(err)
		}
		return path
	}
	path = filepath.Join(dir, "mutants.test")
	build := exec.CommandContext(t.Context(), "go", slices.Concat([]string{"test", "-c", "-vet=off", "-tags=system", "-ldflags=-s", "-o", path}, flags, []string{p.pkg})...)
	build.Dir = b.root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return path
}
