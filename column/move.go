package column

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/internal/sql/sqlcells"
	"github.com/tae/tae/internal/sql/sqltable"
)

// movePasses bounds the passes over the table. A cell that changes during one is left to the next.
const movePasses = 3

// Move re-encrypts the cells of a column under Config.Keyset, and then wraps its index key under
// Config.IndexKeyset. It returns the number of cells that it replaced. The handles must also
// decrypt under the present keysets, as must those of all applications meanwhile; see
// [client.Keyset.AlsoDecrypting].
//
// It works in constant memory and while the table is in use, never overwrites a concurrent write,
// and resumes when it is called again. No plaintext reaches the database, no token changes, and
// open Tables keep working. This client becomes the author of an index key that moves, so
// applications must trust it beforehand. Migration.Report announces that, and names the copies
// and the other columns that stay behind. Triggers are suppressed if the role may do so without a lock.
//
// It fails with ErrInvalid until Encrypt has dropped the plaintext. While cells of another keyset
// remain it fails too, and leaves the index key as it is.
func Move(ctx context.Context, config Config, migration Migration) (moved int64, err error) {
	defer ctxio.ApplyNoEOF(&err)
	if migration.Copies != nil {
		return moveCopies(ctx, config, migration)
	}
	m, err := newMigrator(ctx, config, migration)
	if err != nil {
		return 0, err
	}
	v := &mover{migrator: m}
	if err := v.prepare(ctx); err != nil || m.DryRun {
		return 0, err
	}
	if err := v.moveCells(ctx); err != nil {
		return v.moved, err
	}
	return v.moved, v.moveKey(ctx)
}

type mover struct {
	*migrator
	field  *field
	keyset *client.Keyset // encrypts the cells
	store  *sqlcells.Store
	// The IDs of the keysets to which the cells and the index key move.
	cellTarget, keyTarget string

	cells       sqltable.Column
	originalKey []sqltable.Column // for copies; see Copies.Key

	moved int64

	mu      sync.Mutex // a pass converts one page while it stores another
	failed  int        // cells, in this pass
	failure error      // of the first of them
	faulty  bool       // one of them does not open
}

// faultyCells adds sqlcells.ErrFaultyCells to an error, and keeps its text.
type faultyCells struct{ err error }

func (e faultyCells) Error() string   { return e.err.Error() }
func (e faultyCells) Unwrap() []error { return []error{e.err, sqlcells.ErrFaultyCells} }

// keysetID returns the ID in an object's header.
func keysetID(object []byte) string { return format.ObjectOrigin(object).Keyset.String() }

func (v *mover) prepare(ctx context.Context) (err error) {
	if v.field, err = v.schema.requireField(v.Column); err != nil {
		return err
	}
	if v.field.state != encrypted {
		return v.field.wrap(invalid("its encryption is unfinished; drop the plaintext first, or decrypt the column and encrypt it under the new keyset"))
	}
	v.cells = v.field.valueColumn()
	if err := v.chooseKeyset(ctx); err != nil {
		return err
	}
	key, err := v.config.IndexKeyset.Info(ctx)
	if err != nil {
		return err
	}
	v.keyTarget = key.ID
	for _, step := range []func(context.Context) error{v.planCells, v.planKey, v.planWrites, v.nameOtherColumns} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (v *mover) chooseKeyset(ctx context.Context) error {
	info, err := v.config.Keyset.Info(ctx)
	if err != nil {
		return err
	}
	v.cellTarget = info.ID
	v.keyset, err = v.config.checked(ctx, v.config.Keyset)
	return err
}

// wrapRow names a row of the table that is written, which for copies is not that of the field.
func (v *mover) wrapRow(row sqltable.Key, err error) error {
	f := field{definition: definition{table: v.schema.recorded, name: v.field.name}}
	return f.wrapRow(row, err)
}

// outside returns the condition for the rows whose cell is not in the target keyset. The database
// compares the headers, so that a pass reads only what is left to do.
func (v *mover) outside(c sqltable.Column) string { return v.schema.outsideKeyset(c, v.cellTarget) }

// outsideKeyset returns the condition that a cell's header has another keyset ID than this hexadecimal one.
func (s *schema) outsideKeyset(c sqltable.Column, keyset string) string {
	id := "x'" + keyset + "'"
	if s.Dialect == sqltable.Postgres {
		id = "decode('" + keyset + "', 'hex')"
	}
	return fmt.Sprintf("substr(%s, %d, %d) <> %s", c.Ref(), format.ObjectKeysetAt+1, len(keyset)/2, id)
}

func (v *mover) remaining(ctx context.Context, c sqltable.Column) (cells int64, err error) {
	err = sqltable.Retry(ctx, nil, func() error {
		return v.config.DB.QueryRowContext(ctx, "SELECT count(*) FROM "+v.schema.From()+" WHERE "+v.outside(c)).Scan(&cells)
	})
	return cells, err
}

func (v *mover) moveCells(ctx context.Context) error {
	f := v.field
	for passes := 0; ; passes++ {
		left, err := v.remaining(ctx, v.cells)
		switch {
		case err != nil || left == 0:
			return err
		case v.failure != nil:
			err = fmt.Errorf("%d cells remain outside keyset %s, of which %d failed; the first is %w", left, v.keyset.Name(), v.failed, v.failure)
			if v.faulty {
				return faultyCells{err}
			}
			return err
		case passes == movePasses:
			return f.wrap(fmt.Errorf("%d cells remain outside keyset %s, because others keep writing them; "+
				"make every application encrypt under it, and move the column again", left, v.keyset.Name()))
		}
		err = v.visit(ctx, nil, pass{
			name:    "moving",
			columns: append([]sqltable.Column{v.cells}, v.originalKey...),
			where:   v.outside(v.cells),
			convert: func(page []sqltable.Row) ([]sqltable.Row, error) { return v.reencrypt(ctx, page) },
			store:   func(rows []sqltable.Row) error { return v.swap(ctx, rows) },
		})
		if err != nil {
			return err
		}
	}
}

func (v *mover) fail(row sqltable.Key, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.failed++
	v.faulty = v.faulty || damaged(err)
	v.failure = cmp.Or(v.failure, v.wrapRow(row, err))
}

// reencrypt returns the rows whose cells open, each with its old and its new cell.
func (v *mover) reencrypt(ctx context.Context, page []sqltable.Row) (rows []sqltable.Row, err error) {
	cells := make([]cell, len(page))
	for i, row := range page {
		cells[i] = cell{field: v.field, row: v.boundKey(row), object: cellBytes(row.Values[0])}
	}
	defer func() {
		for _, c := range cells {
			clear(c.value)
		}
	}()
	failures, err := decryptEach(ctx, v.config.Keyset, cells)
	if err != nil {
		return nil, err
	}
	var opened []cell
	for i, c := range cells {
		switch err := failures[i]; {
		case err == nil:
			opened = append(opened, cell{field: c.field, row: c.row, value: c.value})
			rows = append(rows, page[i])
		case !damaged(err):
			return nil, v.wrapRow(page[i].Key, err)
		default:
			v.fail(page[i].Key, err)
		}
	}
	if err := encryptCells(ctx, v.keyset, opened); err != nil {
		return nil, err
	}
	for i, c := range opened {
		rows[i].Values = append(slices.Clip(rows[i].Values[:1]), c.object)
	}
	return rows, nil
}

func (v *mover) swap(ctx context.Context, rows []sqltable.Row) error {
	swaps := make([]sqltable.Swap, len(rows))
	for i, row := range rows {
		swaps[i] = sqltable.Swap{Key: row.Key, Old: row.Values[0], New: row.Values[1]}
	}
	for i, err := range v.store.SwapBytes(ctx, swaps) {
		switch {
		case err == nil:
			v.moved++
		case errors.Is(err, client.ErrChanged):
		case ctx.Err() != nil || sqltable.Transient(err):
			return err
		default:
			v.fail(rows[i].Key, err)
		}
	}
	return v.store.Err()
}

// moveKey wraps the same index key again. A rotation may have rewrapped it since it was read.
func (v *mover) moveKey(ctx context.Context) error {
	for attempts := 0; ; attempts++ {
		now, err := v.schema.rereadCatalog(ctx, v.config.DB)
		if err != nil {
			return err
		}
		old := now.field(v.field.name)
		switch {
		case old == nil || old.definition != v.field.definition:
			return v.field.wrap(fmt.Errorf("%w; run the migration again", ErrStale))
		case keysetID(old.wrapped) == v.keyTarget:
			return nil
		case attempts == movePasses:
			return v.field.wrap(fmt.Errorf("the cells have moved, but the index key in %s did not take its new value; check that table's triggers and policies", catalogTable))
		}
		f := *old
		if err := v.config.rebindKey(ctx, old, &f); err != nil {
			return err
		}
		err = sqltable.Retry(ctx, nil, func() error {
			_, err := v.config.DB.ExecContext(ctx, "UPDATE "+now.beside(catalogTable)+
				" SET index_key = $1 WHERE table_name = $2 AND column_name = $3 AND index_key = $4", f.wrapped, f.table, f.name, old.wrapped)
			return err
		})
		if err != nil {
			return f.wrap(fmt.Errorf("the cells have moved, but the index key has not: %w", err))
		}
	}
}
