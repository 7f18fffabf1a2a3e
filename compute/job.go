package compute

import (
	"context"
	"fmt"
	"time"

	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/compute/wire"
)

const (
	slotPatience = 5 * time.Minute // more than two turns of other clients
	endTimeout   = 2 * time.Second
)

// A job is what each node does for one part of the tables. No node's job waits for that of
// another, so clients cannot deadlock over the slots, and a slow node makes no other job expire.
type job struct {
	formula *plan.Formula
	tables  []*tablePart
	begin   wire.Request
}

// A tableError is a fault of the input, which asking another node cannot fix.
type tableError struct{ error }

func (j *job) run(ctx context.Context, m *member, ballots []*ballot) error {
	body, err := m.call(ctx, j.begin.Encode(), len(wire.JobID{}), slotPatience)
	if err != nil {
		return err
	}
	id := wire.JobID(body)
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
		defer cancel()
		_, _ = m.callOnce(ctx, wire.Request{Op: wire.OpEnd, Job: id}.Encode(), 0) // else it expires
	}()
	for _, t := range j.tables {
		if err := j.upload(ctx, m, id, t); err != nil {
			return err
		}
	}
	return m.vote(ctx, id, ballots)
}

// upload streams the used columns of a table.
func (j *job) upload(ctx context.Context, m *member, id wire.JobID, t *tablePart) error {
	table, put := j.formula.Dataset.Tables[t.head.Table], wire.Request{Op: wire.OpPut, Job: id, Table: t.head.Table}
	// A piece ends its request, so each is read into place.
	req := make([]byte, len(put.Encode())+he.PieceSize)
	piece := req[len(req)-he.PieceSize:]
	for index, hash := range t.head.Pieces {
		if !j.formula.UsesColumn(table.First + index/he.Pieces) {
			continue
		}
		if err := readAt(t.pieces, piece, int64(index)*he.PieceSize); err != nil {
			return tableError{fmt.Errorf("table %s: %w", table.Name, err)}
		}
		put.Index = uint8(index)
		copy(req, put.Encode())
		if _, err := m.call(ctx, req, 0, m.timeout); err != nil {
			// The node checks the hash. Here it only decides who is at fault.
			if wire.PieceHash(piece) != hash {
				return tableError{invalid("table %s is damaged: piece %d does not match its signed hash; copy it again", table.Name, index)}
			}
			return err
		}
	}
	return nil
}
