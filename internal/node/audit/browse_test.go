package audit

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

var noLimits = StepLimits{Matches: 1 << 30, Bytes: 1 << 40}

// nodeDir returns a directory with these files of a log. A nil one has expired.
func nodeDir(t *testing.T, files ...madeLog) string {
	dir := t.TempDir()
	for i, lines := range files {
		if lines != nil {
			must.Succeed(t, os.WriteFile(fileName(dir, i+1), bytes.Join(lines, nil), 0o600))
		}
	}
	return dir
}

// browseAll takes every step, as the console does, and returns them with the numbers of the matching lines.
func browseAll(ctx context.Context, t *testing.T, dir string, q Query, limits StepLimits) (steps []Step, numbers []uint64) {
	for from := (Position{}); ; {
		step, err := Browse(ctx, dir, q, from, limits)
		must.Succeed(t, err)
		steps = append(steps, step)
		for _, l := range step.Matches {
			numbers = append(numbers, l.Seq)
		}
		if step.Next == nil {
			return steps, numbers
		}
		q.Objects = step.Objects
		from, err = ParsePosition(step.Next.String())
		must.Succeed(t, err)
	}
}

func countdown(from, to uint64) (numbers []uint64) {
	for n := from; n >= to; n-- {
		numbers = append(numbers, n)
	}
	return numbers
}

func TestBrowseInSteps(t *testing.T) {
	const lines = 3000 // the second file has several blocks
	log := madeLog{}.withReads(0, lines)
	dir := nodeDir(t, log[:10], log[10:lines-10], madeLog{}, log[lines-10:])
	size := int64(len(bytes.Join(log, nil)))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, c := range map[string]struct {
		ctx    context.Context
		limits StepLimits
		steps  int
	}{
		"no limit": {t.Context(), noLimits, 1},
		"matches":  {t.Context(), StepLimits{Matches: 100, Bytes: size}, lines / 100},
		"bytes":    {t.Context(), StepLimits{Matches: lines, Bytes: size/4 + 1}, 4},
		"time":     {ended, noLimits, lines},
	} {
		steps, got := browseAll(c.ctx, t, dir, Query{}, c.limits)
		if len(steps) != c.steps || !slices.Equal(got, countdown(lines, 1)) {
			t.Errorf("%s: got %d lines in %d steps, want each of %d once in %d", name, len(got), len(steps), lines, c.steps)
		}
	}
}

func TestBrowseReadsOnlyTheFilesOfThePeriod(t *testing.T) {
	log := madeLog{}.withReads(0, 300)
	dir := nodeDir(t, log[:100], log[100:200], log[200:])
	limits := StepLimits{Matches: 100, Bytes: int64(110 * len(log[150]))}
	steps, got := browseAll(t.Context(), t, dir, Query{Since: at(120_000), Until: at(130_000)}, limits)
	if len(steps) != 1 || !slices.Equal(got, countdown(130, 121)) || steps[0].First != nil {
		t.Errorf("got lines %v in %d steps, want 130 to 121 in one", got, len(steps))
	}
}

func TestBrowseGoesOnPastAWrongClock(t *testing.T) {
	log := madeLog{}.withReads(10, 12).with("n1", 0, read(12, 1)).withReads(13, 15).with("n1", 0, read(15, 1))
	if _, got := browseAll(t.Context(), t, nodeDir(t, log), Query{Since: at(10_000)}, noLimits); !slices.Equal(got, []uint64{5, 4, 2, 1}) {
		t.Errorf("got lines %v, want 5, 4, 2 and 1", got)
	}
}

func TestBrowseTellsWhereTheLogBegins(t *testing.T) {
	log := madeLog{}.withReads(0, 20)
	steps, _ := browseAll(t.Context(), t, nodeDir(t, nil, log[10:]), Query{Since: at(5000)}, noLimits)
	if got := steps[0].First; got == nil || got.Seq != 11 {
		t.Errorf("got the first line %+v, want number 11", got)
	}
}

func TestBrowseCountsDamage(t *testing.T) {
	log := madeLog{}.withReads(0, 2)
	long := []byte(strings.Repeat("x", 3*backwardBlock) + "\n")
	dir := nodeDir(t, madeLog{log[0], long, []byte("\n"), log[1], []byte(`{"seq":3,"ts`)})
	if steps, got := browseAll(t.Context(), t, dir, Query{}, noLimits); steps[0].Damaged != 2 || !slices.Equal(got, []uint64{2, 1}) {
		t.Errorf("got lines %v and %d damaged, want 2 and 1, and 2 damaged", got, steps[0].Damaged)
	}
}

func TestBrowseFollowsRotations(t *testing.T) {
	id := func(n int) []string { return []string{fmt.Sprintf("%016x", n)} }
	rotation := func(from, to int) Line {
		return Line{Kind: "request", Op: "rotate", Result: "ok", Objects: id(from), RotatedTo: id(to)}
	}
	log := madeLog{}.with("n1", 0, read(1, 1)).with("n1", 1000, rotation(1, 2)).with("n1", 2000, read(9, 1)).
		with("n1", 3000, rotation(2, 3)).with("n1", 4000, read(3, 1))
	dir := nodeDir(t, log[:1], log[1:4], log[4:])
	for name, c := range map[string]struct {
		q      Query
		limits StepLimits
		want   []uint64
		late   int
	}{
		"present ID":              {Query{Objects: id(3)}, noLimits, []uint64{5, 4, 2, 1}, 0},
		"first ID":                {Query{Objects: id(1)}, noLimits, []uint64{5, 4, 2, 1}, 0},
		"rotated after a period":  {Query{Objects: id(3), Until: at(500)}, noLimits, []uint64{1}, 0},
		"rotated before a period": {Query{Objects: id(1), Since: at(3500)}, noLimits, []uint64{5}, 0},
		"present ID, in steps":    {Query{Objects: id(3)}, StepLimits{Matches: 9, Bytes: 1}, []uint64{5, 4, 2, 1}, 2},
		"first ID, in steps":      {Query{Objects: id(1)}, StepLimits{Matches: 9, Bytes: 1}, []uint64{2, 1}, 1},
	} {
		steps, got := browseAll(t.Context(), t, dir, c.q, c.limits)
		late := 0
		for _, step := range steps {
			late += len(step.Late)
		}
		if !slices.Equal(got, c.want) || late != c.late {
			t.Errorf("%s: got lines %v and %d late IDs, want %v and %d", name, got, late, c.want, c.late)
		}
	}
}

func TestSearchForRefusals(t *testing.T) {
	log := madeLog{}.withReads(0, 1).
		with("n1", 1000, Line{Kind: "request", Client: "billing", Result: "denied by policy"}).
		with("n1", 2000, Line{Kind: "request", Op: "decrypt", Client: "shop", Request: "ab", Result: "denied by policy"})
	for _, c := range []struct {
		q    Query
		want []uint64
	}{
		{Query{Refused: true}, []uint64{2, 3}},
		{Query{Refused: true, Clients: []string{"*ill*"}}, []uint64{2}},
		{Query{Refused: true, Ops: []string{"decrypt"}}, []uint64{3}},
		{Query{Refused: true, Requests: []string{"ab"}}, []uint64{3}},
	} {
		var got []uint64
		missing, err := SearchRequests(saved(t, log), c.q, func(l *Line) error {
			got = append(got, l.Seq)
			return nil
		})
		if err != nil || len(missing) > 0 || !slices.Equal(got, c.want) {
			t.Errorf("%+v: got lines %v, missing %q, %v; want %v", c.q, got, missing, err, c.want)
		}
	}
}
