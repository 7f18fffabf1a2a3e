// Package vaultcheck decides whether some locations still hold values of Vault's transit engine.
// It needs neither Vault nor the nodes, and changes nothing.
package vaultcheck

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/rotation/inventory"
	"github.com/tae/tae/internal/sdk/armor"
	"github.com/tae/tae/internal/sdk/rotator"
	"github.com/tae/tae/internal/sdk/storemeta"
	"github.com/tae/tae/internal/sql/sqlcells"
)

// A State says what is wrong with an item.
type State string

// The states of a Finding.
const (
	Found       State = "found"        // it holds Vault's values
	NotExamined State = "not examined" // it may hide some
	Failed      State = "failed"       // an error kept it from being read
)

// A Finding is about one file or object, or about all cells of a column that have the same State and Reason.
type Finding struct {
	Store  string `json:"store,omitempty"` // its name in an inventory
	Name   string `json:"name"`
	State  State  `json:"state"`
	Values int    `json:"values,omitempty"`
	Reason string `json:"reason,omitempty"`
	Rows   int    `json:"rows,omitempty"`
	// FirstRow is the key of one of the Rows. It is empty if that key holds one of Vault's values.
	FirstRow string `json:"first_row,omitempty"`
}

// A Check searches any number of locations. Only Counts is safe for concurrent use.
type Check struct {
	// OnFinding gets every finding. Its error ends the check.
	OnFinding func(Finding) error
	// Warn must be safe for concurrent use.
	Warn func(error)
	// NotCovered lists what lay outside the locations.
	NotCovered []string

	searched, values, notExamined, failed atomic.Int64
}

// Counts returns the counts so far.
func (c *Check) Counts() Counts {
	return Counts{Searched: c.searched.Load(), Values: c.values.Load(), NotExamined: c.notExamined.Load(), Failed: c.failed.Load()}
}

// An Opener opens a location.
type Opener func(ctx context.Context, warn func(error)) (rotation.Target, error)

// Location searches one location. After an error, the check is incomplete.
func (c *Check) Location(ctx context.Context, open Opener) error {
	s := &search{Check: c}
	err := s.run(ctx, open)
	return cmp.Or(s.outputErr, err)
}

// Inventory searches all stores of an inventory. A store that cannot be read is a finding.
// Its allow_skipped has no effect, since that vouches only for tae's objects.
func (c *Check) Inventory(ctx context.Context, inv *inventory.Inventory) error {
	for _, store := range inv.Stores {
		s := &search{Check: c, store: store.Name, mayBeEmpty: store.MayBeEmpty}
		if store.Headers != "" {
			s.report(Finding{Name: store.Headers, State: NotExamined, Reason: storemeta.ReasonHeaderList})
		} else if err := s.run(ctx, store.Open); err != nil && ctx.Err() == nil {
			s.report(Finding{State: Failed, Reason: err.Error()})
		}
		if err := errors.Join(s.outputErr, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// reasonEmpty keeps a disk that is not mounted, or the wrong database, from passing.
const reasonEmpty = "it holds nothing to search; is it the right location, and mounted?"

// A search is the check of one location.
type search struct {
	*Check
	store      string
	mayBeEmpty bool

	table     *rotation.Store // whose findings are in columns
	columns   columnFindings
	outputErr error // of OnFinding
}

func (s *search) run(ctx context.Context, open Opener) (err error) {
	target, err := open(ctx, s.Warn)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()

	o := rotation.Options{OnResult: s.record}
	o.Warn = s.Warn
	o.OnUnexamined = func(name, reason string) { s.report(Finding{Name: name, State: NotExamined, Reason: reason}) }
	before := s.Counts()
	report, err := rotation.FindVaultValues(ctx, target, o, s.filter)
	s.endTable()
	s.NotCovered = append(s.NotCovered, report.NotCovered...)

	if err == nil && !s.mayBeEmpty && s.Counts() == before {
		s.report(Finding{Name: target.String(), State: NotExamined, Reason: reasonEmpty})
	}
	return err
}

// filter counts the cells that will have no result.
func (s *search) filter(cell []byte) bool {
	may := armor.MayHoldVaultValue(cell)
	if !may {
		s.searched.Add(1)
	}
	return may
}

func (s *search) record(x rotation.Result) error {
	if x.Store != s.table {
		s.endTable()
		s.table = x.Store
	}
	if x.Part <= 1 {
		s.searched.Add(1)
	}
	if !x.Notable {
		return s.outputErr
	}

	f := findingOf(x.Name, x.Err)
	if x.Store.Cell != nil {
		if column, row, ok := x.Store.Cell(x.Name[len(x.Store.Prefix):]); ok {
			s.count(f)
			s.columns.add(column, row, f)
			return s.outputErr
		}
	}
	s.report(f)
	return s.outputErr
}

func findingOf(name string, err error) Finding {
	if count, ok := errors.AsType[rotator.VaultValues](err); ok {
		return Finding{Name: name, State: Found, Values: int(count)}
	}
	if why, ok := errors.AsType[rotation.NotSearched](err); ok {
		return Finding{Name: name, State: NotExamined, Reason: string(why)}
	}
	if errors.Is(err, sqlcells.ErrMoved) {
		err = sqlcells.ErrMoved // without the advice to rotate
	}
	return Finding{Name: name, State: Failed, Reason: err.Error()}
}

func (s *search) endTable() {
	for _, f := range s.columns {
		s.pass(f)
	}
	s.columns = nil
}

func (s *search) report(f Finding) {
	s.count(f)
	s.pass(f)
}

func (s *search) count(f Finding) {
	switch f.State {
	case Found:
		s.values.Add(int64(f.Values))
	case NotExamined:
		s.notExamined.Add(1)
	case Failed:
		s.failed.Add(1)
	}
}

func (s *search) pass(f Finding) {
	f.Store = s.store
	if s.outputErr == nil {
		s.outputErr = s.OnFinding(f)
	}
}
