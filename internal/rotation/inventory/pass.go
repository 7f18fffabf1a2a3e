package inventory

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/rotation/sql"
	"github.com/tae/tae/internal/storereport"
)

// maxNamed is how many items of one store are named in warnings.
const maxNamed = 10

// Options are the settings of a pass. The callbacks are optional.
type Options struct {
	client.RotateOptions // Warn must be safe for concurrent use
	CheckOnly            bool
	// Delegate rotates a store elsewhere, such as on a queue. Checks run in this process.
	Delegate func(context.Context, *client.Keyset, rotation.Target, rotation.Options) (rotation.Tally, error)
	// Progress is told which of the rotations and checks is running, and its objects so far.
	Progress func(step, steps int, what string, objects int)
}

// A Summary is the result of a complete pass.
type Summary struct {
	Keyset   string    `json:"keyset"`
	KeysetID string    `json:"keyset_id"`
	Epoch    int       `json:"epoch"` // active when the pass began
	Began    time.Time `json:"began"`
	Stores   []Outcome `json:"stores"`
	Delivery

	transient []string
}

// An Outcome is the result for one store.
type Outcome struct {
	storereport.Store
	Rotated    int      `json:"rotated"`
	Error      string   `json:"error,omitempty"` // why it is not clean
	NotCovered []string `json:"not_covered,omitempty"`
}

// Clean reports whether every store is.
func (s *Summary) Clean() bool {
	return !slices.ContainsFunc(s.Stores, func(o Outcome) bool { return o.Verdict != storereport.Clean })
}

// Problems lists what speaks against destroying the old epochs.
func (s *Summary) Problems() (list []string) {
	for _, o := range s.Stores {
		if o.Verdict != storereport.Clean {
			list = append(list, fmt.Sprintf("store %q: %s", o.Name, o.Error))
		}
	}
	if len(s.Unknown) > 0 {
		list = append(list, "unknown writers: "+strings.Join(s.Unknown, ", ")+"; use the names that `tae-node client list` shows")
	}
	if len(s.Unaccounted) > 0 {
		list = append(list, "writers unaccounted for: "+strings.Join(s.Unaccounted, ", ")+"; add their stores to the inventory, or list them as transient")
	}
	if !s.WritersChecked {
		list = append(list, "too few nodes accepted the report to check the writers")
	}
	return list
}

// Run rotates all stores, and then checks them all, since objects may move between stores
// meanwhile. A store that fails does not stop the others. Summary.Send must follow.
func (inv *Inventory) Run(ctx context.Context, c *client.Client, o Options) (*Summary, error) {
	began, k := time.Now(), c.Keyset(inv.Keyset)
	active, err := rotation.ActiveKeyset(ctx, k)
	if err != nil {
		return nil, err
	}
	// Nobody is there to resolve kept copies, whereas the next pass retries a failure.
	o.NoKeep = true
	visits := make([]visit, len(inv.Stores))
	for i := range visits {
		s := &inv.Stores[i]
		visits[i] = visit{store: s, keyset: k, options: o, Outcome: Outcome{Store: storereport.Store{Name: s.Name, Writers: s.Writers}}}
	}
	phases := []phase{{"rotating", (*visit).rotate}, {"checking", (*visit).check}}
	if o.CheckOnly {
		phases = phases[1:]
	}
	for p, phase := range phases {
		for i := range visits {
			visits[i].run(ctx, phase, p*len(visits)+i, len(phases)*len(visits))
			if err := ctx.Err(); err != nil {
				return nil, err
			}
		}
	}
	s := &Summary{Keyset: inv.Keyset, KeysetID: active.ID, Epoch: active.Epoch, Began: began, transient: inv.Transient}
	var covered []sql.Coverage
	for _, v := range visits {
		covered = append(covered, v.coverage)
	}
	for _, v := range visits {
		v.requireCoverage(active.ID, covered)
		s.Stores = append(s.Stores, v.Outcome)
	}
	return s, nil
}

type phase struct {
	verb string
	run  func(*visit, context.Context, rotation.Target, rotation.Options) error
}

// A visit is the work on one store in one pass.
type visit struct {
	Outcome
	store   *Store
	keyset  *client.Keyset
	options Options

	tally rotation.Tally  // of the rotation
	named map[string]bool // items that had a warning

	coverage sql.Coverage // of the check
}

func (v *visit) warn(err error) {
	if v.options.Warn != nil {
		v.options.Warn(fmt.Errorf("store %q: %w", v.Name, err))
	}
}

func (v *visit) name(item, problem string) {
	if v.named == nil {
		v.named = map[string]bool{}
	}
	if len(v.named) < maxNamed && !v.named[item] {
		v.named[item] = true
		v.warn(fmt.Errorf("%s: %s", rotation.Printable(item), rotation.Printable(problem)))
	}
}

func (v *visit) run(ctx context.Context, p phase, step, steps int) {
	if v.Verdict == storereport.Failed {
		return
	}
	o, what, objects := rotation.Options{RotateOptions: v.options.RotateOptions, OnUnexamined: v.name}, p.verb+" "+v.Name, 0
	o.Warn = v.warn
	o.OnResult = func(x rotation.Result) error {
		switch {
		case x.Notable && x.Err != nil:
			v.name(x.Name, rotation.DescribeFailure(x.Rotated))
		case x.State == client.RotateWould:
			v.name(x.Name, fmt.Sprint("left behind in epoch ", x.From))
		}
		if objects++; v.options.Progress != nil {
			v.options.Progress(step, steps, what, objects)
		}
		return nil
	}
	if complete, _ := rotation.ParsePatterns(v.store.Complete); complete != nil { // Store.check has accepted them
		o.Complete = complete.Match
	}
	target, err := v.store.open(ctx, v.warn)
	if err == nil {
		err = errors.Join(p.run(v, ctx, target, o), target.Close())
	}
	if err != nil {
		v.Verdict, v.Error = storereport.Failed, err.Error()
	}
}

// rotate leaves it to the check to judge a rotation that failed.
func (v *visit) rotate(ctx context.Context, t rotation.Target, o rotation.Options) error {
	rotate := v.options.Delegate
	if s := v.store; rotate == nil {
		rotate = rotateHere
	} else if s.Unconditional || s.NoACL || s.Complete != nil {
		v.warn(errors.New("unconditional, no_acl and complete do not pass through the queue; give them to each `rotate worker`"))
	}
	tally, err := rotate(ctx, v.keyset, t, o)
	v.Rotated, v.tally = tally.Moved, tally
	for _, f := range tally.Failures {
		v.name(f.Name, f.Error)
	}
	if err != nil && ctx.Err() == nil {
		v.warn(err)
	}
	return nil
}

func rotateHere(ctx context.Context, k *client.Keyset, t rotation.Target, o rotation.Options) (rotation.Tally, error) {
	r, err := rotation.Run(ctx, k, t, o)
	return r.Tally, err
}

func (v *visit) check(ctx context.Context, t rotation.Target, o rotation.Options) error {
	o.Check = true
	r, err := rotation.Run(ctx, v.keyset, t, o)
	r.AddHardLinks(v.tally)
	v.Current, v.LeftBehind, v.NotExamined, v.NotCovered = uint64(r.Current), uint64(r.Moved+r.Failed), uint64(r.AtRisk), r.NotCovered
	for _, id := range slices.Sorted(maps.Keys(r.Others)) {
		v.name("keyset ID "+id, fmt.Sprintf("%d objects of this other keyset were ignored", r.Others[id]))
	}
	v.Verdict, v.Error = v.store.judge(r)
	v.coverage = sql.CoverageOf(ctx, t)
	return err
}

// requireCoverage keeps a store of one column from being clean while its database has another
// that the inventory forgets. allow_skipped does not waive that, since exclude can name it.
func (v *visit) requireCoverage(keysetID string, all []sql.Coverage) {
	gaps, err := v.coverage.Gaps(keysetID, all, v.store.Exclude)
	v.NotExamined += uint64(len(gaps))
	switch {
	case v.Verdict != storereport.Clean:
	case err != nil:
		v.Verdict, v.Error = storereport.Failed, err.Error()
	case len(gaps) > 0:
		if len(gaps) > maxNamed {
			gaps = append(gaps[:maxNamed], "and others")
		}
		v.Verdict = storereport.NotExamined
		v.Error = fmt.Sprintf("no store covers the encrypted columns %s; omit table and column, add stores for them, or name them in exclude", rotation.Printable(strings.Join(gaps, ", ")))
	}
}

func (s *Store) judge(r *rotation.Report) (_ storereport.Verdict, why string) {
	switch v := r.Verdict(rotation.Policy{AllowSkipped: s.AllowSkipped, KeysetNamed: true}); {
	case v == rotation.LeftBehind:
		return storereport.LeftBehind, fmt.Sprintf("%d left behind, %d unreadable or not rotatable", r.Moved, r.Failed)
	case v == rotation.NotExamined && r.FirstParts() > 0:
		return storereport.NotExamined, fmt.Sprintf("%d objects in an old epoch may continue in other parts; join them, or list those that are whole under complete", r.FirstParts())
	case v == rotation.NotExamined:
		return storereport.NotExamined, fmt.Sprintf("%d not examined; resolve the warnings, or set allow_skipped", r.AtRisk)
	case !v.Passed():
		return storereport.Failed, string(v)
	case r.CurrentData() == 0 && !s.MayBeEmpty:
		return storereport.Empty, "empty: it has no object of the keyset; check the location and that it is mounted, or set may_be_empty"
	}
	return storereport.Clean, ""
}
