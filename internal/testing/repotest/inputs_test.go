package repotest

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	startsProcess  = regexp.MustCompile(`\b(exec\.Command(Context)?|os\.StartProcess|testscript\.Run|devcluster\.Start|(transparent|workspace)\.Build)\(`)
	declaresInputs = regexp.MustCompile(`\b(inputs\.Declare|testtier\.Program)\(`)
	declaresForAll = regexp.MustCompile(`\b(inputs\.Run|e2e\.Main)\(`)
	function       = regexp.MustCompile(`(?ms)^func (?:\([^)]*\) )?(\w+).*?^}`)
)

// undeclared are the functions that start a process and need not declare inputs, with the reason.
var undeclared = map[string]string{
	"client/oteltae/example.startExample":                 "starts the test's own program",
	"cmd/tae-node/internal/console.TestTextStaysText":     "its script reads no file",
	"cmd/tae-node/internal/console.shell":                 "installNode declares them",
	"cmd/tae-node/internal/console.startCluster":          "installNode declares them",
	"cmd/tae-node/internal/console.startConsole":          "installNode declares them",
	"internal/node/store.TestMarkOnRealDisk":              "its scripts read only temporary files",
	"internal/testing/workspace.Build":                    "its callers declare them",
	"internal/testing/transparent.Build":                  "its callers declare them",
	"internal/testing/transparent.substitutingModuleFile": "its callers declare them",
}

// undeclaredIn returns the functions of a package's files that start a process and declare no inputs.
func undeclaredIn(files []string) (names []string) {
	if slices.ContainsFunc(files, declaresForAll.MatchString) {
		return nil
	}
	for _, file := range files {
		for _, f := range function.FindAllStringSubmatch(file, -1) {
			neverCached := strings.HasPrefix(f[1], "Benchmark")
			if startsProcess.MatchString(f[0]) && !declaresInputs.MatchString(f[0]) && !neverCached {
				names = append(names, f[1])
			}
		}
	}
	return names
}

// go test does not see what a child process reads, and would reuse an outdated pass.
func TestProcessesDeclareInputs(t *testing.T) {
	packages := map[string][]string{}
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		name = filepath.ToSlash(name)
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || name == ".git"):
			return fs.SkipDir
		case strings.HasSuffix(name, "_test.go"), strings.HasPrefix(name, "internal/testing/") && strings.HasSuffix(name, ".go"):
			text, err := os.ReadFile(name)
			packages[path.Dir(name)] = append(packages[path.Dir(name)], string(text))
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	unused := maps.Clone(undeclared)
	for dir, files := range packages {
		for _, name := range undeclaredIn(files) {
			name = dir + "." + name
			if undeclared[name] == "" {
				t.Errorf("%s starts a process, so it must call inputs.Declare, or its TestMain inputs.Run", name)
			}
			delete(unused, name)
		}
	}
	for name := range unused {
		t.Errorf("%s needs no exception", name)
	}
}

func TestUndeclaredProcessIsFound(t *testing.T) {
	// In two parts, so that this file does not match.
	const start, declare, run = "\texec." + "Command(\"go\")\n", "\tinputs." + "Declare(t)\n", "\tinputs." + "Run(m.Run)\n"
	const file = "func TestGood(t *T) {\n" + declare + start + "}\nfunc (s *site) bad() {\n" + start + "}\n"
	if got := undeclaredIn([]string{file}); !slices.Equal(got, []string{"bad"}) {
		t.Errorf("got %q, want only bad", got)
	}
	if got := undeclaredIn([]string{file, "func TestMain(m *M) {\n" + run + "}\n"}); got != nil {
		t.Errorf("got %q, want none beside that TestMain", got)
	}
}
