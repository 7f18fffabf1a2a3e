package main

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

const repository = "https://github.com/tae/tae"

// relativeLink matches the target of a Markdown link to another file, and its anchor.
var relativeLink = regexp.MustCompile(`\]\(([^)#:\s]+)(#[^)]*)?\)`)

// linkToSource points the links of a page at the repository where their target is not in present,
// the top-level names that are shipped with it. The commit keeps them valid when a file moves.
func linkToSource(name string, page []byte, present []string, commit string) []byte {
	return relativeLink.ReplaceAllFunc(page, func(link []byte) []byte {
		parts := relativeLink.FindSubmatch(link)
		target := path.Join(path.Dir(name), string(parts[1]))
		top, _, _ := strings.Cut(target, "/")
		if slices.Contains(present, top) {
			return link
		}
		return []byte("](" + repository + "/blob/" + commit + "/" + target + string(parts[2]) + ")")
	})
}
