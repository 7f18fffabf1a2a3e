package rotation

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"testing"

	"github.com/tae/tae/client"
)

// recorded is a target that replays results: data first, then index keys.
type recorded struct {
	Target
	data, indexKeys []client.Rotated
	err             error
}

func (r recorded) Walk(ctx context.Context, p *Pass) error {
	for _, x := range r.data {
		r.err = errors.Join(r.err, p.Record(ctx, &Store{Mixed: true}, x))
	}
	for _, x := range r.indexKeys {
		r.err = errors.Join(r.err, p.Record(ctx, &Store{Dependent: "index keys"}, x))
	}
	p.NotCovered("an excluded table")
	return r.err
}

type results = []client.Rotated

var (
	current    = client.Rotated{State: client.RotateCurrent, Keyset: "a", Epoch: 2}
	old        = client.Rotated{State: client.RotateWould, Keyset: "a", Epoch: 1}
	other      = client.Rotated{State: client.RotateOther, Keyset: "b", Epoch: 1, Err: client.ErrUnknownKeyset}
	unreadable = client.Rotated{State: client.RotateFailed, Err: fs.ErrPermission}
	plain      = client.Rotated{State: client.RotateNotObject, Err: &client.SkipError{Reason: "text"}}
	hidden     = client.Rotated{State: client.RotateNotObject, Err: &client.SkipError{Reason: "compressed", AtRisk: true}}
)

func TestVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		target          recorded
		strict, lenient Verdict
	}{
		"healthy":                {recorded{data: results{current, plain, other}, indexKeys: results{current, other}}, Clean, Clean},
		"no objects":             {recorded{data: results{plain}}, Empty, Empty},
		"old object":             {recorded{data: results{current, old, hidden}}, LeftBehind, LeftBehind},
		"unreadable":             {recorded{data: results{current, unreadable}}, LeftBehind, LeftBehind},
		"compressed":             {recorded{data: results{current, hidden}}, NotExamined, Clean},
		"old index key":          {recorded{data: results{current}, indexKeys: results{old}}, LeftBehind, LeftBehind},
		"damaged index key":      {recorded{data: results{current}, indexKeys: results{plain}}, LeftBehind, LeftBehind},
		"wrong keyset":           {recorded{data: results{other}}, OtherKeyset, Empty},
		"masked by an index key": {recorded{data: results{other}, indexKeys: results{current}}, OtherKeyset, Clean},
		"broken listing":         {recorded{data: results{current}, err: io.ErrUnexpectedEOF}, Incomplete, Incomplete},
	} {
		r, err := Run(t.Context(), nil, c.target, Options{})
		strict, lenient := r.Verdict(Policy{}), r.Verdict(Policy{AllowSkipped: true, KeysetNamed: true})
		if !errors.Is(err, c.target.err) || strict != c.strict || lenient != c.lenient {
			t.Errorf("%s: %s and %s, %v; want %s and %s", name, strict, lenient, err, c.strict, c.lenient)
		}
	}
}

func TestCounts(t *testing.T) {
	target := recorded{data: results{current, current, old, unreadable, plain, plain, hidden, other}, indexKeys: results{current, old}}
	r, err := Run(t.Context(), nil, target, Options{})
	want := Counts{Current: 3, LeftBehind: 2, Failed: 1, Free: 2, NotExamined: 1}
	if err != nil || r.Counts() != want || r.Dependent["index keys"] != (Counts{Current: 1, LeftBehind: 1}) || r.Others["b"] != 1 || len(r.NotCovered) != 1 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestInterruptedPassIsIncomplete(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if r, err := Run(ctx, nil, recorded{data: results{current, unreadable}}, Options{}); err == nil || r.Verdict(Policy{}) != Incomplete {
		t.Errorf("%+v, %v", r, err)
	}
}

// A rotation skips every old version of a bucket, but the check reads them.
func TestCheckOverrulesWhatRotationSkipped(t *testing.T) {
	r, err := Run(t.Context(), nil, recorded{data: results{current}}, Options{})
	r.AddHardLinks(Tally{AtRisk: 1, Skipped: map[string]int{"old version, which stays in its epoch": 1}})
	if err != nil || r.Verdict(Policy{}) != Clean {
		t.Errorf("%+v, %v", r, err)
	}
}
