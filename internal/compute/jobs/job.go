package jobs

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/protocol"
)

// A job is one run of a formula.
type job struct {
	id      wire.JobID
	owner   protocol.ClientKey
	begin   wire.Request
	formula *plan.Formula
	ended   atomic.Bool

	// Guarded by the lane.
	columns []he.Column
	results []*he.Result
}

func newJob(owner protocol.ClientKey, begin wire.Request, f *plan.Formula) *job {
	begin.Dataset, begin.Formula = f.Dataset.Text, f.Text // the request's bytes do not outlive it
	j := &job{owner: owner, begin: begin, formula: f, columns: make([]he.Column, len(f.Dataset.Columns)), results: make([]*he.Result, len(f.Outputs))}
	rand.Read(j.id[:])
	return j
}

func (j *job) put(table uint8, index int, piece []byte) error {
	at := slices.IndexFunc(j.begin.Heads, func(h *wire.Head) bool { return h.Table == table && index < len(h.Pieces) })
	if at < 0 {
		return fmt.Errorf("the job has no piece %d of table %d", index, table)
	}
	column := j.formula.Dataset.Tables[table].First + index/he.Pieces
	switch {
	case !j.formula.UsesColumn(column):
		return fmt.Errorf("the formula does not use piece %d of table %d", index, table)
	case wire.PieceHash(piece) != j.begin.Heads[at].Pieces[index]:
		return fmt.Errorf("piece %d of table %d does not match its signed hash", index, table)
	}
	return j.columns[column].Set(index%he.Pieces, piece)
}

// result evaluates an output on first use.
func (j *job) result(ctx context.Context, output int) (_ *he.Result, err error) {
	if output >= len(j.results) {
		return nil, fmt.Errorf("the formula has no output %d", output)
	}
	if out := j.formula.Outputs[output]; j.results[output] == nil {
		j.results[output], err = he.Evaluate(out.Terms, out.Sum, j.columns, func() error {
			if j.ended.Load() {
				return errNoJob
			}
			return ctx.Err()
		})
	}
	return j.results[output], err
}
