//go:build system

package repotest

import (
	"bytes"
	"go/doc"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// Inside this module, an example can use internal packages and the helpers of other tests. Its readers cannot.
func TestExamplesWorkInAnotherModule(t *testing.T) {
	outside := outsideModule(t)
	var runnable []string
	want := 0
	for _, p := range list(t) {
		if strings.Contains("/"+p.ImportPath+"/", "/internal/") {
			continue
		}
		if outputs := copyExamples(t, p.ImportPath, outside); outputs > 0 {
			runnable = append(runnable, "./"+p.ImportPath)
			want += outputs
		}
	}
	for _, pkg := range []string{"./dprf", "./examples/protocol", "./protocol", "./sig/bls"} {
		if !slices.Contains(runnable, pkg) {
			t.Errorf("%s has no example with an output", pkg)
		}
	}

	goIn(t, outside, "list", "-export", "-test", "./...") // compiles all, and links nothing
	out := goIn(t, outside, append([]string{"test", "-vet=off", "-v", "-run", "^Example"}, runnable...)...)
	if got := strings.Count(out, "--- PASS: Example"); got != want {
		t.Errorf("got %d passed examples, want %d:\n%s", got, want, out)
	}
}

// outsideModule returns the folder of a module that requires this one. It has the same other
// requirements, so that it needs no download.
func outsideModule(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	copyInto(t, dir, "go.mod")
	copyInto(t, dir, "go.sum")
	root, err := os.Getwd()
	must.Succeed(t, err)
	ours := strings.TrimSuffix(module, "/")
	goIn(t, dir, "mod", "edit", "-module", "example.test/app", "-require", ours+"@v0.0.0", "-replace", ours+"="+root)
	return dir
}

// copyExamples copies the files of a package that have examples, or all of an example program.
// It returns the number of examples that have an output.
func copyExamples(t *testing.T, pkg, outside string) (outputs int) {
	t.Helper()
	isProgram := strings.HasPrefix(pkg, "examples/") || strings.HasSuffix(pkg, "/example")
	files, err := filepath.Glob(filepath.Join(pkg, "*.go"))
	must.Succeed(t, err)
	for _, file := range files {
		source, err := os.ReadFile(file)
		must.Succeed(t, err)
		isProgramSource := isProgram && !strings.HasSuffix(file, "_test.go")
		if !isProgramSource && !bytes.Contains(source, []byte("\nfunc Example")) {
			continue
		}
		copyInto(t, outside, file)

		parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.ParseComments)
		must.Succeed(t, err)
		for _, example := range doc.Examples(parsed) {
			if example.Output != "" || example.EmptyOutput {
				outputs++
			}
		}
	}
	return outputs
}

func copyInto(t *testing.T, dir, file string) {
	t.Helper()
	content, err := os.ReadFile(file)
	must.Succeed(t, err)
	must.Succeed(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(file)), 0o700))
	must.Succeed(t, os.WriteFile(filepath.Join(dir, file), content, 0o600))
}

func goIn(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "GOWORK=off")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}
