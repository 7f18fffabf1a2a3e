package column

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/tae/tae/internal/sql/sqltable"
)

// Copies describes a table that holds copies of another table's cells, as a history table does.
// Each cell stays bound to the row from which it was copied.
type Copies struct {
	Of     string   // the table with the encrypted column
	Column string   // the binary column with the copies; default: the name that it has there
	Key    []string // the columns with the original row's key, in order; default: their names there
}

// moveCopies is Move for Migration.Copies. The index key belongs to the original table.
func moveCopies(ctx context.Context, config Config, migration Migration) (int64, error) {
	if err := config.setDefaults(); err != nil {
		return 0, err
	}
	v := &mover{migrator: &migrator{Migration: migration, config: config, reported: map[Finding]bool{}}}
	for _, step := range []func(context.Context) error{v.findCopies, v.chooseKeyset, v.planCells, v.planWrites} {
		if err := step(ctx); err != nil {
			return 0, err
		}
	}
	if v.DryRun {
		return 0, nil
	}
	err := v.moveCells(ctx)
	if err != nil && v.faulty {
		err = fmt.Errorf("%w; a copy opens only with the key of its original row, in the columns of Copies.Key", err)
	}
	return v.moved, err
}

func (v *mover) originalSchema(ctx context.Context) (*schema, error) {
	c := v.config
	c.Table, c.Key = v.Copies.Of, nil
	s, err := c.readSchema(ctx, c.DB)
	if errors.Is(err, ErrInvalid) && len(v.Copies.Key) > 0 { // its cells may be bound to another key than the primary one
		c.Key = v.Copies.Key
		return c.readSchema(ctx, c.DB)
	}
	return s, err
}

// findCopies takes the binding from the original table, and the rows from Config.Table.
func (v *mover) findCopies(ctx context.Context) error {
	original, err := v.originalSchema(ctx)
	if err != nil {
		return err
	}
	if v.field, err = original.requireField(v.Column); err != nil {
		return err
	}
	table, err := sqltable.Describe(ctx, v.config.DB, v.config.Table, v.config.Key)
	if err != nil {
		if ctx.Err() == nil && !sqltable.Transient(err) {
			err = invalid("%w", err)
		}
		return err
	}
	v.schema = &schema{Table: table, recorded: table.Name}
	if v.cells, err = table.Column(cmp.Or(v.Copies.Column, v.field.valueColumn().Name)); err != nil {
		return invalid("%w; name the column of the copies with Copies.Column", err)
	}
	if table.Dialect == sqltable.Postgres && v.cells.Kind != sqltable.Bytes { // SQLite stores bytes under any type
		return invalid("column %q has type %s; only copies in a bytea column can move", v.cells.Name, v.cells.Type)
	}
	if given := len(v.Copies.Key); given > 0 && given != len(original.Key) {
		return invalid("Copies.Key has %d columns, but the key of table %q is %s", given, original.Name, original.rowKey())
	}
	for i, part := range original.Key {
		name := part.Name
		if len(v.Copies.Key) > 0 {
			name = v.Copies.Key[i]
		}
		c, err := table.Column(name)
		if err != nil {
			return invalid("%w; name the columns of the original key with Copies.Key", err)
		}
		v.originalKey = append(v.originalKey, c)
	}
	return v.schema.checkRowSecurity()
}

// boundKey returns the key to which a row's cell is bound.
func (v *mover) boundKey(row sqltable.Row) sqltable.Key {
	if v.originalKey == nil {
		return row.Key
	}
	return row.Values[1:]
}
