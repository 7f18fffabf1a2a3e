package column

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/tae/tae/column/internal/sqlschema"
	"github.com/tae/tae/internal/sql/sqltable"
)

// An orphan is a pair of columns that Encrypt has made, but that the catalog does not list. A
// schema-only dump leaves such columns, since it omits the catalog's rows.
type orphan struct {
	name       string
	generation int64
}

// findOrphan returns nil unless the column is an orphan with exactly one token column.
func (s *schema) findOrphan(column string) *orphan {
	stored, err := s.Column(column + sqltable.ValueSuffix)
	if err != nil || !holdsBytes(stored) {
		return nil
	}
	name := strings.TrimSuffix(stored.Name, sqltable.ValueSuffix)
	var found []*orphan
	for _, c := range s.Columns {
		digits, ok := strings.CutPrefix(c.Name, name+"_idx")
		generation, err := strconv.ParseInt(digits, 10, 64)
		if ok && err == nil && generation > 0 && strconv.FormatInt(generation, 10) == digits && holdsBytes(c) {
			found = append(found, &orphan{name, generation})
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}

func holdsBytes(c sqltable.Column) bool {
	return c.Kind == sqltable.Bytes || c.Kind == sqltable.Dynamic
}

// checkAdoptable fails if a new index key could make anything unreadable.
func (s *schema) checkAdoptable(ctx context.Context, q sqltable.Querier, f *field) error {
	var filled bool
	if err := q.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM "+s.SQL+")").Scan(&filled); err != nil {
		return err
	}
	if filled {
		return s.errUnlisted(f.name)
	}
	return s.checkNotRenamed(ctx, q, orphan{f.name, f.generation})
}

// adopt registers an orphan of an empty table with a new index key. If the dump was made before
// the plaintext was dropped, the migration then continues like one that was interrupted.
func (e *encryption) adopt(ctx context.Context) error {
	f := e.field
	if err := e.schema.checkAdoptable(ctx, e.config.DB, f); err != nil {
		return err
	}
	if err := e.checkKeysets(ctx); err != nil {
		return err
	}
	if err := e.pinned(ctx, func(tx *sql.Tx) error { return e.planAdoption(ctx, tx) }); err != nil || e.DryRun {
		return err
	}
	if err := e.upgradeCatalog(ctx, f); err != nil {
		return err
	}
	return e.locked(ctx, f, func(tx *sql.Tx) error {
		if err := e.schema.checkAdoptable(ctx, tx, f); err != nil {
			return err
		}
		if err := e.dropSupport(ctx, tx, f, f.index); err != nil {
			return err
		}
		if err := e.config.generateKey(ctx, f); err != nil {
			return err
		}
		if err := e.schema.register(ctx, tx, f); err != nil {
			return err
		}
		if err := e.createTree(ctx, tx, f); err != nil {
			return err
		}
		if err := e.grant(ctx, tx, f, f.changeTo(f.storage())); err != nil {
			return err
		}
		return e.createIndex(ctx, tx, f)
	})
}

const withoutDefinition = "no default applies, decrypting restores no type or checks, and case is ignored only with Migration.FoldCase"

// planAdoption also chooses the format.
func (e *encryption) planAdoption(ctx context.Context, tx *sql.Tx) error {
	f := e.field
	var found sqlschema.Findings
	found.Add(sqlschema.Kept, "column "+sqltable.Quote(f.valueColumn().Name), "is adopted with a new index key, because the table is empty")
	if f.state != encrypted {
		plan, err := e.inspect(ctx, tx, e.change())
		if err != nil {
			return err
		}
		return errors.Join(f.record(plan), e.report(f, found...))
	}
	found.Add(sqlschema.Warning, "original definition", "is not in a schema dump, so "+withoutDefinition)
	plan, err := e.inspect(ctx, tx, f.changeTo(f.storage()))
	if err != nil {
		return err
	}
	return errors.Join(f.record(&sqlschema.Plan{Bare: true}), e.report(f, slices.Concat(found, plan.Unenforceable)...))
}
