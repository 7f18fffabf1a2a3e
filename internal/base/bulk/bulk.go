// Package bulk keeps the output of a command for many keysets readable. For up to Many keysets it
// changes nothing.
package bulk

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/lazyregexp"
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

var (
	// The doctor's check "keyset files" names the keyset only in a command.
	subject     = lazyregexp.New(`(?:keyset files: .*keyset repair|keyset|spot check) "?([\w.-]+)`)
	placeholder = lazyregexp.New(`keyset files|(keyset )?"?NAME"?`)

	keysetID = lazyregexp.New(`\b[0-9a-f]{32}\b`)
	fineTime = lazyregexp.New(`(\d{4}-\d\d-\d\d)T[0-9:]+(?:Z|[+-][0-9:]{5})|((?:active for|retired) \d+h)\w+`)
)

// form returns the text with NAME and ID for the keyset, days for times, and hours for ages.
func (n Note) form() string {
	if n.Keyset == "" {
		return n.Text
	}
	text := keysetID().ReplaceAllStringFunc(n.Text, func(id string) string {
		if strings.Contains(n.Keyset, id) { // a name with a UUID or hash
			return id
		}
		return "ID"
	})
	text = fineTime().ReplaceAllString(text, "$1$2")
	return strings.ReplaceAll(text, n.Keyset, "NAME")
}

// Group returns the texts that are not empty, in their order. If those of more than Many keysets
// differ only in the name, one text stands for them, and NAME in its commands for each keyset. The list
// then ends with listing, if set, which says how to see all names. Notes without a keyset stay as they are.
func Group(notes []Note, listing string) (texts []string) {
	keysets := map[string][]string{} // by form
	forms := make([]string, len(notes))
	for i, n := range notes {
		forms[i] = n.form()
		keysets[forms[i]] = append(keysets[forms[i]], n.Keyset)
	}
	for form, names := range keysets {
		keysets[form] = slices.Compact(slices.Sorted(slices.Values(names)))
	}
	grouped := map[string]bool{}
	for i, n := range notes {
		switch form := forms[i]; {
		case n.Text == "":
		case len(keysets[form]) <= Many, !strings.Contains(form, "NAME"):
			texts = append(texts, n.Text)
		case !grouped[form]:
			grouped[form] = true
			at := placeholder().FindStringIndex(form)
			texts = append(texts, form[:at[0]]+"each of "+Names(keysets[form])+form[at[1]:])
		}
	}
	if len(grouped) > 0 && listing != "" {
		texts = append(texts, listing)
	}
	return texts
}

// Lines is Group for texts that are about the first keyset that they name, as in "keyset orders".
func Lines(texts []string, listing string) []string {
	notes := make([]Note, len(texts))
	for i, text := range texts {
		notes[i].Text = text
		if match := subject().FindStringSubmatch(text); match != nil {
			notes[i].Keyset = match[1]
		}
	}
	return Group(notes, listing)
}

const progressEvery = 10 * time.Second

// Pace returns a function that reports whether a line of progress is due: at most every ten seconds,
// and not in the first ten. It is not safe for concurrent use.
func Pace() (due func() bool) {
	last := time.Now()
	return func() bool {
		if time.Since(last) < progressEvery {
			return false
		}
		last = time.Now()
		return true
	}
}

// Progress returns a function that prints lines such as "repairing: 120 of 5000 keysets" at that pace.
func Progress(w io.Writer, doing string) func(done, total int) {
	due := Pace()
	return func(done, total int) {
		if total > Many && due() {
			fmt.Fprintf(w, "%s: %d of %d keysets\n", doing, done, total)
		}
	}
}
