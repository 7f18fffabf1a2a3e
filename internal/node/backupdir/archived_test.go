package backupdir

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/secret"
)

func TestEachArchived(t *testing.T) {
	var destroyed time.Time
	s := newShipment(t)
	must(t, s.Epoch(s.first, func(e *Epoch, _ secret.Bytes) error { destroyed = e.Written; return nil }))
	all := Selection{Keysets: "*"}
	for name, c := range map[string]struct {
		Selection
		change                     func(*shipment)
		epochs, disabled, failures int
	}{
		"only the archived one": {all, nil, 1, 0, 0},
		"by ID":                 {Selection{Keysets: s.list.ID}, nil, 1, 0, 0},
		"a live epoch":          {Selection{Keysets: "*", Epoch: 2}, nil, 0, 0, 0},
		"other keysets":         {Selection{Keysets: "v*"}, nil, 0, 0, 0},
		"destroyed since":       {Selection{Keysets: "*", Since: destroyed}, nil, 1, 0, 0},
		"destroyed before":      {Selection{Keysets: "*", Since: destroyed.Add(time.Second)}, nil, 0, 0, 0},
		"forgotten by its list": {all, func(s *shipment) { s.setList(s.list.Epochs[1]) }, 1, 0, 0},
		"disabled":              {all, func(s *shipment) { s.list.Disabled = true; s.setList(s.list.Epochs...) }, 0, 1, 0},
		"damaged":               {all, func(s *shipment) { s.files[epochName(s.first)].Data = nil }, 0, 0, 1},
		"an outdated list":      {all, func(s *shipment) { s.setList(ListedEpoch{Epoch: 1, Attempt: 1, State: Active}) }, 0, 0, 1},
		"an unknown name":       {Selection{Keysets: "d*"}, func(s *shipment) { delete(s.files, listName(s.Keysets[1].ID)) }, 1, 0, 1},
	} {
		s, epochs := newShipment(t), 0
		if c.change != nil {
			c.change(s)
		}
		disabled, failures := s.open().EachArchived(c.Selection, func(secret.Bytes) error { epochs++; return nil })
		if epochs != c.epochs || len(disabled) != c.disabled || len(failures) != c.failures {
			t.Errorf("%s: got %d epochs, disabled %q, and %v", name, epochs, disabled, failures)
		}
	}
}
