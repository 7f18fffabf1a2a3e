// Package bulk keeps the output of a command for many keysets readable, without hiding those that
// people know by name. A family is the names that agree up to their first "-", "_", "." or digit. It
// is grouped if more than Many of it have the same finding. Other keysets stand alone, unless more
// than 100 remain, which then form one group. The alert rules do the same.
package bulk

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/lazyregexp"
)

// Many is the number of keysets of one family above which they are counted instead of named.
const Many = 20

const manyOthers = 100

func family(name string) string {
	if end := strings.IndexAny(name, "-_.0123456789"); end >= 0 {
		return name[:end]
	}
	return name
}

// groups returns the sorted group of each name that does not stand alone.
func groups(names []string, maxAlone int) map[string][]string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	families := map[string][]string{}
	for _, name := range names {
		families[family(name)] = append(families[family(name)], name)
	}
	groupOf := map[string][]string{}
	var others []string
	for _, name := range names {
		if members := families[family(name)]; len(members) > Many {
			groupOf[name] = members
		} else {
			others = append(others, name)
		}
	}
	if len(others) > maxAlone {
		for _, name := range others {
			groupOf[name] = others
		}
	}
	return groupOf
}

func describe(group []string) string {
	return fmt.Sprintf("%d keysets (%s, ...)", len(group), strings.Join(group[:3], ", "))
}

// Names joins the names of keysets. For a group, it gives their number and the first few.
func Names(names []string) string {
	groupOf := groups(names, manyOthers)
	var parts []string
	for _, name := range names {
		if group := groupOf[name]; group == nil {
			parts = append(parts, name)
		} else if name == group[0] {
			parts = append(parts, describe(group))
		}
	}
	return strings.Join(parts, ", ")
}

// Keysets is Names after the word "keyset", unless a group already says that they are keysets.
func Keysets(names []string) string {
	if len(groups(names, manyOthers)) > 0 {
		return Names(names)
	}
	return "keyset " + Names(names)
}

// A Note is a text about one keyset. It names the keyset before any command that does.
type Note struct {
	Keyset, Text string
	ForMany      string // if set, a group prints this in place of Text
}

var (
	// The doctor's check "keyset files" names the keyset only in a command.
	placeholder = lazyregexp.New(`keyset files|(keyset )?"?NAME"?`)

	keysetID = lazyregexp.New(`\b[0-9a-f]{32}\b`)
	digest   = lazyregexp.New(`certificate [0-9a-f]{16}\b`)
	fineTime = lazyregexp.New(`(\d{4}-\d\d-\d\d)T[0-9:]+(?:Z|[+-][0-9:]{5})|((?:active for|retired) \d+h)\w+`)
)

// form returns the text with NAME for the keyset, days for times, and hours for ages.
func (n Note) form() string {
	return strings.ReplaceAll(fineTime().ReplaceAllString(n.Text, "$1$2"), n.Keyset, "NAME")
}

// looseForm is form with ID and DIGEST for the keyset's ID and certificate.
func (n Note) looseForm() string {
	n.Text = keysetID().ReplaceAllStringFunc(n.Text, func(id string) string {
		if strings.Contains(n.Keyset, id) { // a name with a UUID or hash
			return id
		}
		return "ID"
	})
	n.Text = digest().ReplaceAllString(n.Text, "certificate DIGEST")
	return n.form()
}

// Group returns the texts that are not empty, in their order. One text stands for a group of keysets
// with the same finding, and NAME in its commands for each of them. The list then ends with listing,
// if set, which says how to see all names. Notes without a keyset stay as they are.
func Group(notes []Note, listing string) []string {
	return condense(notes, listing, Note.looseForm, manyOthers)
}

// Prompt is Group for changes that an operator is asked to approve. It groups only within a family,
// and keeps whatever looks like an ID, which may be the name of a member or a store.
func Prompt(notes []Note, listing string) []string {
	return condense(notes, listing, Note.form, len(notes))
}

func condense(notes []Note, listing string, formOf func(Note) string, maxAlone int) (texts []string) {
	keysets := map[string][]string{} // by form
	forms := make([]string, len(notes))
	for i, n := range notes {
		if n.Keyset != "" {
			n.Text = cmp.Or(n.ForMany, n.Text)
			forms[i] = formOf(n)
			keysets[forms[i]] = append(keysets[forms[i]], n.Keyset)
		}
	}
	groupOf := map[string]map[string][]string{} // by form and keyset
	for form, names := range keysets {
		groupOf[form] = groups(names, maxAlone)
	}
	shown := map[Note]bool{} // by a group's first keyset and form
	for i, n := range notes {
		form, group := forms[i], groupOf[forms[i]][n.Keyset]
		switch at := placeholder().FindStringIndex(form); {
		case n.Text == "":
		case group == nil, at == nil:
			texts = append(texts, n.Text)
		case !shown[Note{Keyset: group[0], Text: form}]:
			shown[Note{Keyset: group[0], Text: form}] = true
			texts = append(texts, form[:at[0]]+"each of "+describe(group)+form[at[1]:])
		}
	}
	if len(shown) > 0 && listing != "" {
		texts = append(texts, listing)
	}
	return texts
}

// About returns the note "keyset NAME: text".
func About(keyset, text string) Note {
	return Note{Keyset: keyset, Text: "keyset " + keyset + ": " + text}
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

// Tick calls report at that pace until ctx ends, for work that has no steps at which to ask.
func Tick(ctx context.Context, report func()) {
	ticker := time.NewTicker(progressEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			report()
		case <-ctx.Done():
			return
		}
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
