package console

import (
	"fmt"
	"slices"
	"strings"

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
	alike := map[form][]task{}
	for _, t := range tasks {
		if t.Keyset != "" {
			alike[t.form()] = append(alike[t.form()], t)
		}
	}
	names := map[form][]string{}
	for f, group := range alike {
		for _, t := range group {
			names[f] = append(names[f], t.Keyset)
		}
		slices.Sort(names[f])
		names[f] = slices.Compact(names[f])
	}

	shown := map[form]bool{}
	for _, t := range tasks {
		switch f := t.form(); {
		case t.Keyset == "" || len(names[f]) < 2:
			merged = append(merged, t)
		case !shown[f]:
			shown[f] = true
			merged = append(merged, standFor(alike[f], names[f]))
		}
	}
	return merged
}

// standFor returns the one task for a group, whose keysets have these names.
func standFor(group []task, names []string) task {
	t := group[0]
	switch {
	case !t.Due.IsZero():
		t = slices.MinFunc(group, func(a, b task) int { return a.Due.Compare(b.Due) })
		t.Remedies = commandsOfAll(group)
	case t.forMany != nil:
		t.Text, t.Remedies = t.forMany(t.Text), rewritten(t.Remedies, t.forMany)
	}
	t.Subject, t.Alike = fmt.Sprint(len(names), " keysets"), bulk.Names(names)
	return t
}

// commandsOfAll returns the remedies of a group of waits, with a line for each. A pattern would also cancel
// for keysets that have no wait, and so stop their later destructions.
func commandsOfAll(group []task) (remedies []remedy) {
	for i, r := range group[0].Remedies {
		all := remedy{Label: r.Label}
		for j, s := range r.Steps {
			var lines []string
			for _, t := range group {
				if i < len(t.Remedies) && j < len(t.Remedies[i].Steps) {
					lines = append(lines, t.Remedies[i].Steps[j].Command)
				}
			}
			all.Steps = append(all.Steps, step{Where: s.Where, Command: strings.Join(lines, "\n")})
		}
		remedies = append(remedies, all)
	}
	return remedies
}
