package columns

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/tae/tae/column"
)

const (
	rangeRows   = 100
	rangeTurns  = 40
	turnQueries = 50
)

func between(name string, low, high int64) []column.Condition {
	return []column.Condition{{Column: name, Op: column.Ge, Value: low}, {Column: name, Op: column.Le, Value: high}}
}

func (r *run) ranges(ctx context.Context) error {
	for i, size := range r.Rows {
		t := &table{name: fmt.Sprint("range", i), rows: size, attributes: []attribute{{"amount", column.Int, column.Order}}}
		for _, step := range []func(context.Context, *table) error{r.fillRange, r.migrate, r.queryRanges} {
			if err := step(ctx, t); err != nil {
				return err
			}
		}
	}
	return nil
}

// fillRange permutes the values with a prime multiplier, which scatters every range.
func (r *run) fillRange(ctx context.Context, t *table) error {
	for _, a := range []arm{plaintext, ours} {
		if err := r.create(ctx, t, a); err != nil {
			return err
		}
		err := r.exec(ctx, fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
			INSERT INTO %s SELECT i, i * 2654435761 %% %[1]d FROM n`, t.rows, r.name(t, a)))
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) migrate(ctx context.Context, t *table) error {
	runtime.GC()
	m, start := Migration{Rows: t.rows}, time.Now()
	err := r.encrypt(ctx, t, func(pass string, done, total int64) {
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		m.PeakHeap = max(m.PeakHeap, memory.HeapAlloc)
		r.Progress(done, total, pass)
	})
	if err != nil {
		return err
	}
	m.Seconds = time.Since(start).Seconds()
	r.report.Migrations = append(r.report.Migrations, m)
	return r.analyze(ctx)
}

func (r *run) queryRanges(ctx context.Context, t *table) error {
	m := Measurement{Name: fmt.Sprintf("range: %d of %d rows", rangeRows, t.rows)}
	for range r.scaled(rangeTurns) {
		lows := make([]int64, turnQueries)
		for i := range lows {
			lows[i] = r.random.Int64N(int64(t.rows - rangeRows + 1))
		}
		var ids [arms][]int64
		for _, a := range []arm{plaintext, ours} {
			if err := m.Seconds.measure(a, func(a arm) (err error) { ids[a], err = r.findRanges(ctx, t, a, lows); return err }); err != nil {
				return err
			}
			slices.Sort(ids[a])
		}
		if m.Count += turnQueries; len(ids[ours]) != turnQueries*rangeRows || !slices.Equal(ids[plaintext], ids[ours]) {
			return errDisagree
		}
	}
	r.report.Measurements = append(r.report.Measurements, m)
	return nil
}

func (r *run) findRanges(ctx context.Context, t *table, a arm, lows []int64) (ids []int64, err error) {
	for _, low := range lows {
		var rows [][]any
		result, high := new(column.Result), low+rangeRows-1
		if a == ours {
			result, err = t.encrypted.Select(ctx, column.Query{Where: between("amount", low, high)})
		} else {
			rows, err = r.query(ctx, "SELECT id, amount FROM "+r.name(t, a)+" WHERE amount BETWEEN $1 AND $2", low, high)
		}
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			ids = append(ids, row[0].(int64))
		}
		for _, row := range result.Rows {
			ids = append(ids, row["id"].(int64))
		}
	}
	return ids, nil
}
