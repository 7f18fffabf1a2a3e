package retire

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
)

const (
	// maxRemembered bounds the stores of one reporter and keyset.
	maxRemembered = 2 * storereport.MaxStores

	// These names stand for stores whose own names are no longer known.
	overflowStore = "(more stores)"
	damagedStore  = "(damaged record)"
)

// A remembered store is what all reports so far say about one store of one reporter.
type remembered struct {
	Reporter string              `json:"reporter"`
	Name     string              `json:"name"`
	Began    time.Time           `json:"began"` // the last pass that had it, or lacked it
	Verdict  storereport.Verdict `json:"verdict"`
	Missing  bool                `json:"missing,omitempty"` // from a later report

	Seen    bool   `json:"seen,omitempty"`          // some pass found something in it
	From    uint16 `json:"from_epoch,omitempty"`    // it needs no earlier epoch
	Objects uint64 `json:"objects,omitempty"`       // at the last complete count
	Lost    uint64 `json:"lost,omitempty"`          // objects that vanished
	Hidden  uint16 `json:"hidden_before,omitempty"` // copies that no pass sees may need earlier epochs than this

	began time.Time // Began on the monotonic clock; zero after a restart
}

// unknownStores returns an entry that concerns every epoch.
func unknownStores(reporter, name string) remembered {
	return remembered{Reporter: reporter, Name: name, Verdict: storereport.Failed, Missing: true, Seen: true}
}

// A pass is a report with what the node knew when it arrived.
type pass struct {
	*report
	active uint16
	now    time.Time
}

// remember returns the stores after a report.
func remember(stores []remembered, p pass) []remembered {
	stores = slices.Clone(stores)
	for i := range stores {
		s := &stores[i]
		if s.Began.After(p.now) { // or a clock that was wrong once would outdate every report
			s.Began = p.now
		}
		if s.Reporter == p.Reporter && !p.lists(s.Name) && !p.outdatedBy(s) {
			s.Missing, s.Began, s.began = true, p.Began, p.began
		}
	}
	for _, found := range p.Stores {
		i, known := slices.BinarySearchFunc(stores, remembered{Reporter: p.Reporter, Name: found.Name}, compareStores)
		if !known {
			stores = slices.Insert(stores, i, remembered{Reporter: p.Reporter, Name: found.Name})
		}
		stores[i].update(found, p)
	}
	return bounded(stores, p)
}

func compareStores(a, b remembered) int {
	return cmp.Or(cmp.Compare(a.Reporter, b.Reporter), cmp.Compare(a.Name, b.Name))
}

func (p pass) lists(name string) bool {
	return slices.ContainsFunc(p.Stores, func(s storereport.Store) bool { return s.Name == name })
}

// outdatedBy reports whether a pass that began later has reported on the store.
func (p pass) outdatedBy(s *remembered) bool {
	if s.began.IsZero() {
		return p.Began.Before(s.Began)
	}
	return p.began.Before(s.began)
}

func (s *remembered) update(found storereport.Store, p pass) {
	count := found.Current + found.LeftBehind
	s.Seen = s.Seen || count > 0 || found.NotExamined > 0
	if found.Hidden > 0 {
		s.Hidden = p.active // the pass may have ended in a later epoch than it began in
	}
	from, complete := s.From, found.Verdict != storereport.Failed
	switch {
	case found.Verdict == storereport.Clean:
		from = p.Epoch
	case found.Verdict == storereport.LeftBehind && found.NotExamined == 0:
		from = min(found.Oldest, p.Epoch)
	case found.Verdict == storereport.NotExamined, found.LeftBehind > 0, found.NotExamined > 0:
		from = 0
	}
	if p.outdatedBy(s) { // it may raise a doubt, but not lift one
		if found.Verdict != storereport.Clean {
			s.Verdict, s.From = found.Verdict, min(s.From, from)
		}
		return
	}
	if complete {
		s.recount(count-min(count, found.Incidental), found.Steady)
	}
	if s.Lost > 0 {
		from = min(s.From, from)
	}
	s.Began, s.began, s.Verdict, s.Missing, s.From = p.Began, p.began, found.Verdict, false, from
}

// recount takes only a sudden rise for the return of lost objects: a writer that goes on
// filling a bare mount point reaches the old count too.
func (s *remembered) recount(count uint64, steady bool) {
	switch {
	case !steady, count > s.Objects && count-s.Objects > s.Lost/2:
		s.Lost = 0
	case count < s.Objects && s.Objects-count > count:
		s.Lost = max(s.Lost, s.Objects-count)
	}
	s.Objects = count
}

// bounded merges the stores that a report lacks into one entry, if its sender has too many.
func bounded(stores []remembered, p pass) []remembered {
	reporter, count := p.Reporter, 0
	for _, s := range stores {
		if s.Reporter == reporter {
			count++
		}
	}
	if count <= maxRemembered {
		return stores
	}
	stores = slices.DeleteFunc(stores, func(s remembered) bool {
		return s.Reporter == reporter && (s.Name == overflowStore || !p.lists(s.Name))
	})
	stores = append(stores, unknownStores(reporter, overflowStore))
	slices.SortFunc(stores, compareStores)
	return stores
}

// doubt returns why the store may still need an epoch, or "".
func (s *remembered) doubt(epoch uint16) string {
	if why := s.unseenDoubt(epoch); why != "" || epoch < s.From || s.Verdict == storereport.Clean {
		return why
	}
	return fmt.Sprintf("%s reports store %q as %s", s.Reporter, s.Name, strings.ReplaceAll(string(s.Verdict), "_", " "))
}

// unseenDoubt is the part of doubt that the store's latest verdict does not show.
func (s *remembered) unseenDoubt(epoch uint16) string {
	switch {
	case epoch < s.Hidden:
		return fmt.Sprintf("%s found hard links to store %q that stayed in an old epoch; rotate them, then run `tae-node keyset forget-store`", s.Reporter, s.Name)
	case epoch < s.From:
	case s.Reporter == "":
		return fmt.Sprintf("the remembered stores are lost; check the inventories, then run `tae-node keyset forget-store` for %q", s.Name)
	case s.Missing:
		return fmt.Sprintf("%s no longer reports store %q; list it again, or run `tae-node keyset forget-store`", s.Reporter, s.Name)
	case s.Lost > 0:
		return fmt.Sprintf("store %q of %s lost %d objects without a rotation; check that it is mounted, or run `tae-node keyset forget-store`", s.Name, s.Reporter, s.Lost)
	}
	return ""
}

// abandoned reports whether the entry left the inventory without ever showing anything, as a
// misspelt one does. It stops unattended mode, but not an operator's order.
func (s *remembered) abandoned() bool { return s.Missing && !s.Seen }
