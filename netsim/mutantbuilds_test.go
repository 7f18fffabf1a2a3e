package netsim_test

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/transparent"
)

// mutantVar names the one mutant that is active in a program of mutantBuilds.
const mutantVar = "TEST_TAE_MUTANT"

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

// mutatedSources returns the overlay's files by path. In them, a function with a mutant begins with
// a changed copy of its body, which runs in its place if mutantVar says so.
func mutatedSources(t *testing.T, root string, all map[string]*mutant) map[string]string {
	sources := map[string]string{}
	copies := map[string]map[int]string{} // by file and offset
	for _, name := range slices.Sorted(maps.Keys(all)) {
		file, source := all[name].source(t, root)
		parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		offset, call, ok := all[name].changedBody(parsed, source)
		if !ok {
			t.Fatalf("mutant %s must change only the body of one function", name)
		}
		if copies[file] == nil {
			copies[file] = map[int]string{}
		}
		copies[file][offset] += fmt.Sprintf("\nif activeMutant == %q { %s }\n", name, call)
		sources[file] = source
		sources[filepath.Join(filepath.Dir(file), "activemutant.go")] =
			fmt.Sprintf("package %s\nimport \"os\"\nvar activeMutant = os.Getenv(%q)\n", parsed.Name, mutantVar)
	}
	for file, byOffset := range copies {
		for _, offset := range slices.Backward(slices.Sorted(maps.Keys(byOffset))) {
			sources[file] = sources[file][:offset] + byOffset[offset] + sources[file][offset:]
		}
	}
	return sources
}

// changedBody returns where the body of the mutated function begins, and statements that run the
// changed body and return.
func (m *mutant) changedBody(file *ast.File, source string) (offset int, call string, ok bool) {
	at := func(p token.Pos) int { return int(p - file.FileStart) }
	start := strings.Index(source, m.old)
	for _, decl := range file.Decls {
		f, isFunc := decl.(*ast.FuncDecl)
		if !isFunc || f.Body == nil || start < at(f.Pos()) || start+len(m.old) > at(f.End()) {
			continue
		}
		// The passage may quote the function's first line, but not change it.
		changed := strings.Replace(source[at(f.Pos()):at(f.End())], m.old, m.new, 1)
		body, sameSignature := strings.CutPrefix(changed, source[at(f.Pos()):at(f.Body.Lbrace)])
		call = "func() " + body + "(); return"
		if results := f.Type.Results; results != nil {
			call = "return func() " + source[at(results.Pos()):at(results.End())] + " " + body + "()"
		}
		return at(f.Body.Lbrace) + 1, call, sameSignature
	}
	return 0, "", false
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
	build := exec.CommandContext(t.Context(), "go", slices.Concat([]string{"test", "-c", "-vet=off", "-ldflags=-s", "-o", path}, flags, []string{p.pkg})...)
	build.Dir = b.root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return path
}
