// Package bulk keeps the output of a command for many keysets readable. For up to Many keysets it
// changes nothing.
package bulk

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// Many is the number of keysets above which they are counted instead of named. The alert rules
// have the same bound.
const Many = 20

// Names joins the names of keysets or, if they are many, gives their number and the first few.
func Names(names []string) string {
	if len(names) <= Many {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%d keysets (%s, ...)", len(names), strings.Join(names[:3], ", "))
}

// A Note is a text about one keyset. It names the keyset before any command that does.
type Note struct{ Keyset, Text string }

// form returns the text with NAME for the keyset.
func (n Note) form() string {
	if n.Keyset == "" {
		return n.Text
	}
	return strings.ReplaceAll(n.Text, n.Keyset, "NAME")
}

// Group returns the texts in their order. If those of more than Many keysets differ only in the
// name, one text stands for them, and NAME in its commands for each keyset. The list then ends with
// listing, which says how to see all names. Notes without a keyset are never grouped.
func Group(notes []Note, listing string) (texts []string) {
	keysets := map[string][]string{} // by form
	for _, n := range notes {
		keysets[n.form()] = append(keysets[n.form()], n.Keyset)
	}
	for form, names := range keysets {
		keysets[form] = slices.Compact(slices.Sorted(slices.Values(names)))
	}
	grouped := map[string]bool{}
	for _, n := range notes {
		switch form := n.form(); {
		case len(keysets[form]) <= Many:
			texts = append(texts, n.Text)
		case !grouped[form]:
			grouped[form] = true
			before, after, _ := strings.Cut(form, "NAME")
			texts = append(texts, strings.TrimSuffix(before, "keyset ")+"each of "+Names(keysets[form])+after)
		}
	}
	if len(grouped) > 0 {
		texts = append(texts, listing)
	}
	return texts
}

const progressEvery = 10 * time.Second

// Progress returns a function that prints a plain line such as "repairing: 120 of 5000 keysets", at
// most every ten seconds, and not in the first ten. It is not safe for concurrent use.
func Progress(w io.Writer, doing string) func(done, total int) {
	last := time.Now()
	return func(done, total int) {
		if total > Many && time.Since(last) >= progressEvery {
			last = time.Now()
			fmt.Fprintf(w, "%s: %d of %d keysets\n", doing, done, total)
		}
	}
}
