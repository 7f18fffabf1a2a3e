package console

import (
	"fmt"
	"slices"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/base/lazyregexp"
)

var (
	wordPattern = lazyregexp.New(`[\w.-]*\w`)
	// A figure is an epoch, a count, a time or an ID.
	figurePattern = lazyregexp.New(`^([0-9]|[0-9a-f]{16})`)
)

// generalize removes from a text what differs between keysets with the same fault: the keyset's name,
// and figures. The names of nodes stay, even if they look like figures.
func generalize(text, keyset string, nodes []string) string {
	return wordPattern().ReplaceAllStringFunc(text, func(word string) string {
		if !slices.Contains(nodes, word) && (word == keyset || figurePattern().MatchString(word)) {
			return "*"
		}
		return word
	})
}

// mergeAlike keeps the first of the tasks that several keysets share, and names them all in it.
// Otherwise one faulty peer would fill the page, and push other faults off it.
func mergeAlike(tasks []task) (merged []task) {
	keysets := map[string][]string{} // by form
	for _, t := range tasks {
		if t.Keyset != "" {
			keysets[t.form] = append(keysets[t.form], t.Keyset)
		}
	}
	for form, names := range keysets {
		slices.Sort(names)
		keysets[form] = slices.Compact(names)
	}
	shown := map[string]bool{}
	for _, t := range tasks {
		if names := keysets[t.form]; len(names) > 1 {
			if shown[t.form] {
				continue
			}
			shown[t.form] = true
			t.Subject, t.Alike = fmt.Sprint(len(names), " keysets"), bulk.Names(names)
			if t.forMany != nil {
				t.Text, t.Remedy, t.Command = t.forMany(t.Text), t.forMany(t.Remedy), t.forMany(t.Command)
			}
		}
		merged = append(merged, t)
	}
	return merged
}
