package repotest

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var codeBlock = regexp.MustCompile("(?ms)^```.*?^```")

// anchors are the names by which links reach the headings of a page: in lower case, without
// punctuation, spaces as hyphens.
func anchors(page string) map[string]bool {
	drop := regexp.MustCompile(`[^\p{L}\p{N}\- _]`)
	all := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		all[strings.ReplaceAll(drop.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
	}
	return all
}

// checkLink returns an error unless the file exists and, if an anchor is given, has that heading.
func checkLink(file, anchor string) error {
	if anchor == "" {
		_, err := os.Stat(file)
		return err
	}
	page, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if !anchors(string(page))[anchor] {
		return fmt.Errorf("%s has no heading #%s", file, anchor)
	}
	return nil
}

// ownFiles lists the files of the repository, without test data, whose text is frozen.
func ownFiles(t *testing.T) (files []string) {
	t.Helper()
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		hidden := path != "." && strings.HasPrefix(d.Name(), ".")
		if d.IsDir() && (hidden || d.Name() == "testdata" || path == "bin") {
			return filepath.SkipDir
		}
		if d.Type().IsRegular() {
			files = append(files, filepath.ToSlash(path))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// Links from one document to another, to a heading, or to a file, lead somewhere.
func TestLinks(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#:\s]*)(?:#([^)]*))?\)`)
	found, headings := 0, 0
	for _, file := range ownFiles(t) {
		if filepath.Ext(file) != ".md" {
			continue
		}
		for _, m := range link.FindAllStringSubmatch(codeBlock.ReplaceAllString(read(t, file), ""), -1) {
			target, anchor := file, m[2]
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(file), m[1])
			}
			found++
			if anchor != "" {
				headings++
			}
			if err := checkLink(target, anchor); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
	if found < 20 || headings < 5 {
		t.Errorf("only %d links found, %d of them to headings", found, headings)
	}
}

// The pages that help texts, messages, comments and example files name exist.
func TestLinksFromCode(t *testing.T) {
	mention := regexp.MustCompile(`(https?://\S*/)?\b(docs/[\w/-]+\.(?:md|svg|png))(?:#([\w-]+))?`)
	found := 0
	for _, file := range ownFiles(t) {
		if filepath.Ext(file) != ".go" && !strings.HasPrefix(file, "configs/") {
			continue
		}
		for line := range strings.Lines(read(t, file)) {
			if !strings.Contains(line, "docs/") {
				continue // much faster than the expression
			}
			for _, m := range mention.FindAllStringSubmatch(line, -1) {
				site, page, anchor := m[1], m[2], m[3]
				if site != "" && !strings.Contains(site, module) {
					continue // another project's manual
				}
				found++
				if err := checkLink(page, anchor); err != nil {
					t.Errorf("%s: %v", file, err)
				}
			}
		}
	}
	if found < 50 {
		t.Errorf("only %d mentions found", found)
	}
}

// The programs of 0.18.0 print these links, so they cannot move.
func TestLinksFromReleases(t *testing.T) {
	for _, link := range []string{
		"agent.md", "columns.md", "design/threat-model.md", "incidents.md#if-an-erasure-is-unfinished", "install.md",
		"kubernetes.md", "migration.md", "moving.md", "operations.md#routine-tasks", "operations/alerts.md#nodes-disagree",
		"operations/alerts.md#the-nodes-are-overloaded", "operations/backups.md", "operations/clients.md", "operations/resizing.md",
		"operations/upgrade.md", "recovery.md#the-newest-epoch-is-lost", "reference/exit-codes.md", "reference/files.md#eras",
		"reference/files.md#when-fewer-than-2t-1-nodes-respond", "reference/operations.md", "reference/test-server.md",
		"rotation.md#programs-that-keep-their-own-key", "scalar-product.md", "tenants.md", "uae.md",
		"volumes.md#save-the-content-of-a-running-server",
	} {
		page, anchor, _ := strings.Cut(link, "#")
		if err := checkLink("docs/"+page, anchor); err != nil {
			t.Error(err)
		}
	}
}

func TestLinksToEverySpecPage(t *testing.T) {
	pages, err := filepath.Glob("docs/spec/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no pages in docs/spec: %v", err)
	}
	index := read(t, "docs/spec.md")
	for _, page := range pages {
		if !strings.Contains(index, "](spec/"+filepath.Base(page)+")") {
			t.Errorf("docs/spec.md does not link %s", page)
		}
	}
}
