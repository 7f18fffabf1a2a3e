package compute

import (
	"context"
	"fmt"
	"time"

	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/compute/wire"
)

const slotPatience = 5 * time.Minute // more than two turns of other clients

// A job is what each node does for one part of the tables. No node's job waits for that of
// another, so clients cannot deadlock over the slots, and a slow node makes no other job expire.
type job struct {
	formula *plan.Formula
	tables  []*tablePart
	begin   wire.Request
}

// A tableError is a fault of the input, which asking another node cannot fix.
type tableError struct{ err error }

func (e tableError) Error() string { return e.err.Error() }

func (j *job) run(ctx context.Context, m *member, ballots []*ballot) error {
	body, err := m.repeat(ctx, slotPatience, func() ([]byte, error) { return m.begin(ctx, j.begin.Encode()) })
	if err != nil {
		return err
	}
	id := wire.JobID(body)
	defer m.end(ctx, id)

	for _, t := range j.tables {
		if err := j.upload(ctx, m, id, t); err != nil {
			return err
		}
	}
	return m.vote(ctx, id, ballots)
}

// begin asks once for the node's slot, and returns the job's ID. The request outlasts ctx: the
// node may begin the job anyway, and only its response has the ID that is needed to end it.
func (m *member) begin(ctx context.Context, req []byte) ([]byte, error) {
	type response struct {
		id  []byte
		err error
	}
	responded := make(chan response)
	go func() {
		id, err := m.callOnce(context.WithoutCancel(ctx), req, len(wire.JobID{}))
		select {
		case responded <- response{id, err}:
		case <-ctx.Done():
			if err == nil {
				m.end(ctx, wire.JobID(id))
			}
		}
	}()

	select {
	case r := <-responded:
		return r.id, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// end frees the node's slot, even if ctx has ended. On a slow link the request is queued behind an
// abandoned upload, and a node drops a request that is cancelled. So it goes on after a short wait.
func (m *member) end(ctx context.Context, id wire.JobID) {
	responded := make(chan struct{})
	go func() {
		defer close(responded)
		_, _ = m.callOnce(context.WithoutCancel(ctx), wire.Request{Op: wire.OpEnd, Job: id}.Encode(), 0) // else the job expires
	}()

	select {
	case <-responded:
	case <-time.After(grace):
	}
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
