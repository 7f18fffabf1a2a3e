package sqlschema

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sql/sqltable"
)

func (p *sqlitePlan) replace(ctx context.Context, tx *sql.Tx) error {
	// SQLAlchemy puts each constraint on a line of its own, and misreads their names otherwise.
	space := " "
	if strings.Contains(p.definition.tail.at(0).space, "\n") {
		space = "\n\t"
	}

	for _, o := range p.create {
		if o.isIndex() {
			p.after = append(p.after, p.createIndex(o))
			continue
		}
		if o.Name != "" {
			o.SQL = "CONSTRAINT " + sqltable.Quote(o.Name) + " " + o.SQL
		}
		p.definition.items, p.rebuild = append(p.definition.items, p.tokenize(space+o.SQL)), true
	}
	broken, err := brokenBy(ctx, tx, func() error {
		if err := run(ctx, tx, p.before...); err != nil {
			return err
		}
		removal, err := p.removal(ctx, tx)
		if err != nil {
			return err
		}
		return run(ctx, tx, append(removal, p.after...)...)
	})
	if len(broken) > 0 {
		return fmt.Errorf("%s %s", broken[0].Object, broken[0].Detail)
	}
	return err
}

// sqliteAttachments returns statements that restore what DROP TABLE removes with table $1.
const sqliteAttachments = `
SELECT sql FROM (
	SELECT rowid AS position, sql FROM sqlite_master WHERE type IN ('index', 'trigger') AND tbl_name = $1 COLLATE NOCASE AND sql IS NOT NULL
	UNION ALL SELECT NULL, printf('ANALYZE "%w"', $1) FROM sqlite_master WHERE name = 'sqlite_stat1'
) ORDER BY position NULLS LAST`

// removal returns the statements that remove the columns. ALTER TABLE cannot change
// constraints, so it may take a new table.
func (p *sqlitePlan) removal(ctx context.Context, tx *sql.Tx) (statements []string, err error) {
	t := p.Table
	if !p.rebuild {
		for _, column := range p.removed {
			statements = append(statements, "ALTER TABLE "+t.SQL+" DROP COLUMN "+sqltable.Quote(column))
		}
		return statements, nil
	}
	stored, err := texts(ctx, tx, "SELECT name FROM pragma_table_xinfo($1) WHERE NOT hidden", t.Name)
	if err != nil {
		return nil, err
	}
	var columns []string
	if p.definition.tail.find("without", "rowid") < 0 {
		columns = []string{"_rowid_"}
	}
	for _, name := range stored {
		if !slices.Contains(p.removed, name) {
			columns = append(columns, sqltable.Quote(name))
		}
	}
	p.definition.head = p.tokenize("CREATE TABLE tae_rebuilt (")
	p.definition.items = slices.DeleteFunc(p.definition.items, func(item tokens) bool { return item == nil })
	statements = []string{p.definition.String()}
	if slices.ContainsFunc(slices.Concat(p.definition.items...), func(t token) bool { return t.is("autoincrement") }) {
		statements = append(statements, "UPDATE sqlite_sequence SET name = 'tae_rebuilt' WHERE name = '"+strings.ReplaceAll(t.Name, "'", "''")+"'")
	}
	statements = append(statements,
		// A constraint's own conflict clause could discard rows.
		fmt.Sprintf("INSERT OR ABORT INTO tae_rebuilt (%s) SELECT %[1]s FROM %s", strings.Join(columns, ", "), t.SQL),
		"DROP TABLE "+t.SQL,
		// The legacy mode tolerates views of the table while it is missing.
		"PRAGMA legacy_alter_table = 1", "ALTER TABLE tae_rebuilt RENAME TO "+t.SQL, "PRAGMA legacy_alter_table = 0")
	attachments, err := texts(ctx, tx, sqliteAttachments, t.Name)
	return append(statements, attachments...), err
}

// sqliteUses returns statements that together involve every view and every trigger of a table.
const sqliteUses = `
WITH triggered AS (SELECT name FROM sqlite_master WHERE type = 'table' AND name COLLATE NOCASE IN (SELECT tbl_name FROM sqlite_master WHERE type = 'trigger'))
SELECT 'view', name, '', printf('SELECT * FROM "%w"', name) FROM sqlite_master WHERE type = 'view'
UNION ALL SELECT 'an insert trigger of', name, '', printf('INSERT INTO "%w" DEFAULT VALUES', name) FROM triggered
UNION ALL SELECT 'a delete trigger of', name, '', printf('DELETE FROM "%w"', name) FROM triggered
UNION ALL SELECT 'an update trigger of', t.name, '', printf('UPDATE "%w" SET %s', t.name, group_concat(printf('"%w" = 0', c.name)))
FROM triggered t, pragma_table_info(t.name) c GROUP BY t.name`

// brokenBy returns the views and triggers that compile before a change, but not after it.
func brokenBy(ctx context.Context, tx *sql.Tx, change func() error) (Findings, error) {
	before, err := compileAll(ctx, tx)
	if err != nil {
		return nil, err
	}
	if err := change(); err != nil {
		return nil, err
	}
	after, err := compileAll(ctx, tx)
	return slices.DeleteFunc(after, func(f Finding) bool {
		return slices.ContainsFunc(before, func(old Finding) bool { return old.Object == f.Object })
	}), err
}

func compileAll(ctx context.Context, tx *sql.Tx) (failed Findings, err error) {
	uses, err := objects(ctx, tx, sqliteUses)
	if err != nil {
		return nil, err
	}
	for _, use := range uses {
		if err := sqltable.Each(ctx, tx, func(*sql.Rows) error { return nil }, "EXPLAIN "+use.SQL); err != nil {
			failed.Add(Blocked, use.String(), "would fail once the table's columns change (%v); change or drop it first", err)
		}
	}
	return failed, ctx.Err()
}
