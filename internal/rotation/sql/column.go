package sql

import (
	"context"
	"errors"
	"fmt"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/sql/sqlcells"
	"github.com/tae/tae/internal/sql/sqltable"
)

// A column is the target of one column and the index keys beside it. Nobody would think of
// naming those, and without them no encrypted column can be searched.
type column struct {
	connection
	values *sqlcells.Store
	keys   *sqlcells.Store // may be nil

	copies   []sqltable.Copy   // see findCopies
	untraced error             // why there may be more
	omitted  []encryptedColumn // set by nameOmissions
	listed   bool              // a catalog lists the column; set by nameOmissions
}

func openColumn(ctx context.Context, conn connection) (c *column, err error) {
	c = &column{connection: conn}
	c.values, err = sqlcells.Column(ctx, c.db, c.settings.Table, c.settings.Key, c.settings.Column, c.options)
	if err == nil && c.options.After == "" { // the first range covers the index keys
		c.keys, err = c.values.IndexKeys(ctx)
	}
	if err == nil {
		err = c.findCopies(ctx)
	}
	if c.settings.ranged { // the copies have ranges of their own
		c.copies = nil
	}
	return c, err
}

func (c *column) String() string {
	return fmt.Sprintf("%s.%s in %s", c.settings.Table, c.settings.Column, c.settings.DB)
}

func (c *column) Walk(ctx context.Context, p *rotation.Pass) error {
	if c.options.After+c.options.Through == "" {
		if err := c.nameOmissions(ctx, p); err != nil {
			return err
		}
	}
	unseen, err := c.watchUnseen(ctx, p, c.values.Table().Dialect)
	if err == nil {
		err = c.rotateOwn(ctx, p, unseen)
	}
	for i := 0; err == nil && i < len(c.copies); i++ {
		err = c.whole().rotateTable(ctx, p, unseen, c.copies[i].Table, c.copies[i].Columns)
	}
	if err != nil {
		return err
	}
	return unseen.end(ctx)
}

func (c *column) rotateOwn(ctx context.Context, p *rotation.Pass, unseen *unseenWrites) error {
	if err := unseen.before(ctx, c.values.Table()); err != nil {
		return err
	}
	severalKeysets := c.values.Table().Name == sqltable.CatalogTable
	store := rotation.Store{Terse: true, Mixed: severalKeysets}
	if p.Reencrypting() && c.holdsCells() {
		store.Revise = explainCell
	}
	switch err := rotate(ctx, p, c.values, store); {
	case err != nil || c.keys == nil:
		return err
	case p.Reencrypting():
		p.NotExamined(sqltable.CatalogTable, "index keys, which are rotated only without --reencrypt")
		return nil
	}
	if err := unseen.before(ctx, c.keys.Table()); err != nil {
		return err
	}
	return rotate(ctx, p, c.keys, rotation.Store{Prefix: "index key ", Dependent: indexKeys})
}

// ErrCell marks a failure to re-encrypt what package column has stored.
var ErrCell = errors.New("it belongs to an encrypted column, and is bound to its row; use `tae-client column move`")

func (c *column) holdsCells() bool {
	return c.values.Table().Name == sqltable.CatalogTable || c.listed
}

// explainCell replaces the text of an error that would call a sound cell altered.
func explainCell(x client.Rotated) client.Rotated {
	if errors.Is(x.Err, client.ErrAuthentication) {
		x.Err = cellError{x.Err}
	}
	return x
}

type cellError struct{ cause error }

func (cellError) Error() string     { return ErrCell.Error() }
func (e cellError) Unwrap() []error { return []error{ErrCell, e.cause} }

func (c *column) Divide(ctx context.Context, p *rotation.Pass, size int, add func(rotation.Range) error) error {
	if err := c.nameOmissions(ctx, p); err != nil {
		return err
	}
	bounds, err := split(ctx, c.values, size)
	if err == nil {
		err = rotation.AddRanges(add, Kind, c.settings, bounds)
	}
	for i := 0; err == nil && i < len(c.copies); i++ {
		d := c.whole()
		for _, column := range c.copies[i].Columns {
			d.settings.Only = append(d.settings.Only, column.Name)
		}
		err = d.divideTable(ctx, p, c.copies[i].Table, c.copies[i].Columns, size, add)
	}
	return err
}
