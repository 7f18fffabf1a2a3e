package columns

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/sql/sqltable"
)

// A table exists once for each arm. Its rows are an id, references, then attributes.
type table struct {
	name       string
	rows       int
	references []string // tables
	attributes []attribute

	// publish returns a cell as the paper stores it: []byte, or unchanged.
	publish   func(position int, value any) any
	encrypted *column.Table
}

type attribute struct {
	name  string
	kind  column.Type
	index column.Index
}

func (t *table) columns() []string {
	names := slices.Concat([]string{"id"}, t.references)
	for _, a := range t.attributes {
		names = append(names, a.name)
	}
	return names
}

func (r *run) name(t *table, a arm) string { return r.schema + t.name + "_" + a.String() }

// create makes one arm's table. Where ours will have an index, the others get a B-tree.
func (r *run) create(ctx context.Context, t *table, a arm) error {
	definitions, first := t.columns(), 1+len(t.references)
	for i := range definitions {
		switch {
		case a == published && t.publish(i, int64(0)) != int64(0):
			definitions[i] += " " + r.dialect.BlobType()
		case i >= first && t.attributes[i-first].kind == column.Text:
			definitions[i] += " text"
		default:
			definitions[i] += " integer"
		}
	}
	statements := []string{"CREATE TABLE " + r.name(t, a) + " (" + strings.Join(definitions, ", ") + ", PRIMARY KEY (id))"}
	for _, c := range t.attributes {
		if a == plaintext && c.index != column.None || a == published && c.index == column.Order {
			statements = append(statements, fmt.Sprintf("CREATE INDEX %s_%v_%s ON %s (%[3]s)", t.name, a, c.name, r.name(t, a)))
		}
	}
	return r.exec(ctx, statements...)
}

func (r *run) encrypt(ctx context.Context, t *table, progress func(string, int64, int64)) (err error) {
	config := r.config
	config.Table = r.name(t, ours)
	for _, c := range t.attributes {
		m := column.Migration{Column: c.name, Type: c.kind, Index: c.index, AcceptLeakage: true, DropPlaintext: true, Progress: progress,
			Report: func(column.Finding) {}}
		if _, err := column.Encrypt(ctx, config, m); err != nil {
			return err
		}
	}
	t.encrypted, err = column.Open(ctx, config)
	return err
}

func (r *run) createAll(ctx context.Context, t *table) error {
	for a := range arms {
		if err := r.create(ctx, t, a); err != nil {
			return err
		}
	}
	return r.encrypt(ctx, t, nil)
}

// analyze does what autovacuum would have done in a less hurried application.
func (r *run) analyze(ctx context.Context) error {
	if r.dialect == sqltable.SQLite {
		return nil
	}
	tables, err := r.query(ctx, "SELECT schemaname || '.' || tablename FROM pg_tables WHERE schemaname || '.' = $1", r.schema)
	for i := 0; i < len(tables) && err == nil; i++ {
		err = r.exec(ctx, fmt.Sprint("VACUUM ANALYZE ", tables[i][0]))
	}
	return err
}

// insertEach commits each row by itself.
func (r *run) insertEach(ctx context.Context, t *table, a arm, rows [][]any) error {
	for row := range slices.Chunk(rows, 1) {
		if err := r.insert(ctx, r.db, t, a, row); err != nil {
			return err
		}
	}
	return nil
}

// insertAll commits all rows together.
func (r *run) insertAll(ctx context.Context, t *table, a arm, rows [][]any) error {
	if a == ours {
		return r.insert(ctx, r.db, t, a, rows)
	}
	tx, err := r.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := r.insert(ctx, tx, t, a, rows); err != nil {
		return err
	}
	return tx.Commit()
}

func (r *run) insert(ctx context.Context, q sqltable.Querier, t *table, a arm, rows [][]any) error {
	if a == ours {
		named := make([]column.Row, len(rows))
		for i, row := range rows {
			named[i] = column.Row{}
			for j, name := range t.columns() {
				named[i][name] = row[j]
			}
		}
		return t.encrypted.Insert(ctx, named...)
	}
	for _, row := range rows {
		args, placeholders := slices.Clone(row), make([]string, len(row))
		for i, value := range row {
			if placeholders[i] = r.dialect.Param(i + 1); a == published {
				args[i] = t.publish(i, value)
			}
		}
		if _, err := q.ExecContext(ctx, "INSERT INTO "+r.name(t, a)+" VALUES ("+strings.Join(placeholders, ", ")+")", args...); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) query(ctx context.Context, statement string, args ...any) (result [][]any, err error) {
	var targets []any
	err = sqltable.Each(ctx, r.db, func(rows *sql.Rows) error {
		if targets == nil {
			names, _ := rows.Columns() // Scan reports the same error
			targets = make([]any, len(names))
		}
		row := make([]any, len(targets))
		for i := range row {
			targets[i] = &row[i]
		}
		result = append(result, row)
		return rows.Scan(targets...)
	}, statement, args...)
	return result, err
}
