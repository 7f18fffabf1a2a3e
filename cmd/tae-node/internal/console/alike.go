package console

import (
	"fmt"
	"slices"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cli/doctor"
)

// A form is equal in the tasks of different keysets that are alike.
type form struct {
	kind  badge
	fault doctor.Fault
}

func (t task) form() form { return form{t.Kind, t.fault} }

// mergeAlike keeps the first of the tasks that several keysets share, and names them all in it.
// Otherwise one faulty peer would fill the page, and push other faults off it.
func mergeAlike(tasks []task) (merged []task) {
	keysets := map[form][]string{}
	for _, t := range tasks {
		if t.Keyset != "" {
			keysets[t.form()] = append(keysets[t.form()], t.Keyset)
		}
	}
	for f, names := range keysets {
		slices.Sort(names)
		keysets[f] = slices.Compact(names)
	}
	shown := map[form]bool{}
	for _, t := range tasks {
		if names := keysets[t.form()]; len(names) > 1 {
			if shown[t.form()] {
				continue
			}
			shown[t.form()] = true
			t.Subject, t.Alike = fmt.Sprint(len(names), " keysets"), bulk.Names(names)
			if t.forMany != nil {
				t.Text, t.Remedy, t.Command = t.forMany(t.Text), t.forMany(t.Remedy), t.forMany(t.Command)
			}
		}
		merged = append(merged, t)
	}
	return merged
}
