package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/usage"
)

type keysetPage struct {
	Name    string
	Keyset  *keysetRow // nil if unknown
	Tasks   []task
	Epochs  excerpt[epochRow]
	Usage   *admin.Usage // nil if Error is set
	Uses    excerpt[useRow]
	Error   string
	Command string
}

type epochRow struct {
	admin.KeysetInfo
	Badge   badge
	Note    string
	Created time.Time
}

type useRow struct {
	Node string
	usage.Entry
}

func (s *Server) keyset(r *http.Request, now snapshot) keysetPage {
	p := keysetPage{Name: r.FormValue("name")}
	i := slices.IndexFunc(now.keysets, func(k keysetRow) bool { return k.Name == p.Name })
	if i < 0 {
		return p
	}
	p.Keyset, p.Epochs, p.Command = &now.keysets[i], first(timeline(now, p.Name)), s.command("keyset", "usage", p.Name)
	subjects := subjectsOf(p.Keyset, now)
	p.Tasks = slices.DeleteFunc(s.tasks(now), func(t task) bool { return t.Keyset != p.Name && !slices.Contains(subjects, t.Subject) })
	if now.Status == nil {
		p.Error = "no current data from the node"
		return p
	}
	ctx, cancel := context.WithTimeout(r.Context(), nodeWait)
	defer cancel()
	if u, err := admin.AskUsage(ctx, s.dir, p.Name); err != nil {
		p.Error = err.Error()
	} else {
		p.Usage, p.Uses = u, first(uses(u))
	}
	return p
}

// subjectsOf returns the checks that concern a keyset: its own, and those that say why a member does not serve it.
func subjectsOf(k *keysetRow, now snapshot) []string {
	subjects := []string{"keyset " + k.Name}
	for _, member := range k.Absent {
		if member == now.Status.Node {
			subjects = append(subjects, admin.AboutAudit)
		} else {
			subjects = append(subjects, "node "+member)
		}
	}
	return subjects
}

func timeline(now snapshot, name string) (rows []epochRow) {
	for _, k := range now.epochs {
		if k.Name != name {
			continue
		}
		row := epochRow{KeysetInfo: k}
		if row.Badge, row.Note = stateOf(&k); now.Status == nil {
			row.Badge = badge{neutral, "was " + row.Badge.Text}
		}
		if k.AgeSeconds > 0 {
			row.Created = now.LastSeen.Add(-time.Duration(k.AgeSeconds) * time.Second)
		}
		rows = append(rows, row)
	}
	slices.SortStableFunc(rows, func(a, b epochRow) int { return cmp.Compare(b.Epoch, a.Epoch) })
	return rows
}

func uses(u *admin.Usage) (rows []useRow) {
	for _, m := range u.Members {
		for _, e := range m.Entries {
			rows = append(rows, useRow{m.Name, e})
		}
	}
	slices.SortStableFunc(rows, func(a, b useRow) int {
		return cmp.Or(cmp.Compare(b.Epoch, a.Epoch), strings.Compare(a.Client, b.Client))
	})
	return rows
}
