package main

import (
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/inputs"
)

func TestLinkToSource(t *testing.T) {
	const page = "[a](../agent.md#tokens) [b](../../CONTRIBUTING.md#code) [c](../../client) [d](#here) [e](https://example.org/x)"
	const want = "[a](../agent.md#tokens) [b](" + repository + "/blob/abc/CONTRIBUTING.md#code) [c](" + repository + "/blob/abc/client) " +
		"[d](#here) [e](https://example.org/x)"
	if got := string(linkToSource("docs/design/protocol.md", []byte(page), shipped, "abc")); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestShippedPagesHaveNoDeadLinks(t *testing.T) {
	inputs.Declare(t)
	t.Chdir("../..")
	if _, err := os.Stat(".git"); err != nil {
		t.Skip("the list of shipped files comes from git")
	}
	if _, err := headCommit(); err != nil { // git is missing, or refuses another user's checkout
		t.Skip("the list of shipped files comes from git:", err)
	}
	archived, err := trackedFiles()
	if err != nil {
		t.Fatal(err)
	}
	t.Run("archive", func(t *testing.T) { checkLinks(t, archived) })
	for _, p := range linuxPackages {
		t.Run(p.name, func(t *testing.T) {
			members := slices.Clone(archived)
			for _, program := range p.programs {
				members = append(members, member{name: "bin/" + program})
			}
			files, err := p.files(members, "abc")
			if err != nil {
				t.Fatal(err)
			}
			checkLinks(t, files)
		})
	}
}

func checkLinks(t *testing.T, files []member) {
	links := 0
	for _, page := range files {
		if path.Ext(page.name) != ".md" {
			continue
		}
		for _, link := range relativeLink.FindAllSubmatch(page.data, -1) {
			links++
			target := path.Join(path.Dir(page.name), string(link[1]))
			isOrContains := func(m member) bool { return m.name == target || strings.HasPrefix(m.name, target+"/") }
			if !slices.ContainsFunc(files, isOrContains) {
				t.Errorf("%s links to %s, which is not shipped", page.name, target)
			}
		}
	}
	if links < 100 {
		t.Errorf("got %d links, want hundreds", links)
	}
}
