package repotest

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestCIRunsTestCommandsOfReadme(t *testing.T) {
	readme, script := read(t, "README.md"), read(t, ".ci/run")
	for _, command := range []string{"go test ./...", "make test-system"} {
		if !strings.Contains(readme, command) {
			t.Errorf("the README lacks %q", command)
		}
		if !strings.Contains(script, "\t"+command+" || code=1\n") {
			t.Errorf(".ci/run does not run %q", command)
		}
	}
}

// go.mod names the oldest patch that works. What we build for others follows the newest one.
func TestBuildsFollowNewestPatchOfGo(t *testing.T) {
	module := read(t, "go.mod")
	if strings.Contains(module, "\ntoolchain ") {
		t.Error("go.mod has a toolchain line, for which the README's commands would download a compiler")
	}
	match := regexp.MustCompile(`(?m)^go (\d+\.\d+)\.\d+$`).FindStringSubmatch(module)
	if match == nil {
		t.Fatal("go.mod names no version of Go")
	}
	series := match[1]

	if want := "FROM golang:" + series + " "; !strings.Contains(read(t, "configs/docker/Dockerfile"), want) {
		t.Errorf("the Dockerfile lacks %q", want)
	}
	workflows, err := filepath.Glob(".github/workflows/*")
	if err != nil || len(workflows) == 0 {
		t.Fatalf("got no workflows: %v", err)
	}
	newest := regexp.MustCompile(`go-version: "` + regexp.QuoteMeta(series) + `"\s+check-latest: true\n`)
	for _, name := range workflows {
		workflow := read(t, name)
		if got, want := len(newest.FindAllString(workflow, -1)), strings.Count(workflow, "actions/setup-go@"); got != want {
			t.Errorf("%s: got %d steps that install the newest Go %s, want %d", name, got, series, want)
		}
	}
}
