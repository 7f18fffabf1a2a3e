package column

import (
	"context"
	"database/sql"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/tae/tae/internal/sql/sqltable"
)

// updateRows sets columns to the Values of rows, which must be in the order of their page.
func (s *schema) updateRows(ctx context.Context, tx *sql.Tx, rows []sqltable.Row, set []sqltable.Column) error {
	if s.Dialect == sqltable.SQLite {
		// There is no round trip to save, and after ANALYZE a join takes time in proportion to the table.
		return execForEach(ctx, tx, s.updateOneRow(set), rows)
	}
	p := params{dialect: s.Dialect}
	update := "UPDATE " + s.From() + " SET " + s.assignments(set, valuesColumn) + " FROM " + s.valuesOf(rows, set, &p)
	update += " WHERE " + s.matchesKey(valuesColumn) + " AND " + s.spans(rows, &p)
	_, err := tx.ExecContext(ctx, update, p.args...)
	return err
}

// updateUnchanged is updateRows for rows with one more value, which the source column must still
// have. That plaintext never goes to PostgreSQL, which writes parameters to its log.
func (s *schema) updateUnchanged(ctx context.Context, tx *sql.Tx, rows []sqltable.Row, set []sqltable.Column, source sqltable.Column) error {
	if s.Dialect == sqltable.SQLite { // it runs in this process
		plaintext := s.Dialect.Param(len(s.Key) + len(set) + 1)
		return execForEach(ctx, tx, s.updateOneRow(set)+" AND "+source.Read()+" IS "+plaintext+" COLLATE BINARY", rows)
	}
	unchanged, err := s.lockUnchanged(ctx, tx, rows, source)
	if err != nil || len(unchanged) == 0 {
		return err
	}
	return s.updateRows(ctx, tx, unchanged, set)
}

// lockUnchanged locks rows in PostgreSQL. It returns those whose last value is still that of the
// source column, without that value.
func (s *schema) lockUnchanged(ctx context.Context, tx *sql.Tx, rows []sqltable.Row, source sqltable.Column) (unchanged []sqltable.Row, err error) {
	p := params{dialect: s.Dialect}
	position := valuesColumn(len(s.Key) + 1)
	query := "SELECT " + position + ", " + source.Read() + " FROM " + s.From() + ", " + s.valuesOf(rows, nil, &p) +
		" WHERE " + s.matchesKey(valuesColumn) + " AND " + s.spans(rows, &p) + " FOR NO KEY UPDATE OF t"

	seen, same := make([]bool, len(rows)), make([]bool, len(rows))
	err = sqltable.Each(ctx, tx, func(locked *sql.Rows) error {
		var at int
		var present any
		switch err := locked.Scan(&at, &present); {
		case err != nil:
			return err
		case at < 0 || at >= len(rows):
			return fmt.Errorf("the database returned row %d of a batch of %d", at, len(rows))
		case seen[at]:
			return s.sharedKey(rows[at].Key)
		}
		seen[at] = true

		if _, ok := present.([]byte); ok { // a driver may return a nil slice for empty bytes
			present = cellBytes(present)
		}
		values := rows[at].Values
		same[at] = reflect.DeepEqual(present, values[len(values)-1])
		return nil
	}, query, p.args...)

	for i, row := range rows {
		if same[i] {
			unchanged = append(unchanged, sqltable.Row{Key: row.Key, Values: row.Values[:len(row.Values)-1]})
		}
	}
	return unchanged, err
}

// spans returns the condition that a key lies between those of the first and the last row. Without
// it, PostgreSQL often joins a batch by scanning the whole table.
func (s *schema) spans(rows []sqltable.Row, p *params) string {
	first := len(p.args) + 1
	p.args = slices.Concat(p.args, rows[0].Key, rows[len(rows)-1].Key)
	return s.CompareKey(">=", first) + " AND " + s.CompareKey("<=", first+len(s.Key))
}

// valuesOf returns a table with each row's key, its first Values for the columns, and its position.
func (s *schema) valuesOf(rows []sqltable.Row, columns []sqltable.Column, p *params) string {
	tuples := make([]string, len(rows))
	for i, row := range rows {
		var tuple []string
		for j, c := range s.Key {
			tuple = append(tuple, p.addFor(c, row.Key[j]))
		}
		for j, c := range columns {
			tuple = append(tuple, p.addFor(c, row.Values[j]))
		}
		tuples[i] = "(" + strings.Join(tuple, ", ") + ", " + strconv.Itoa(i) + ")"
	}
	return "(VALUES " + strings.Join(tuples, ", ") + ") AS v"
}

// valuesColumn names column n of valuesOf, counted from 1.
func valuesColumn(n int) string { return "v.column" + strconv.Itoa(n) }

// updateOneRow returns a statement whose parameters are the key and the new values.
func (s *schema) updateOneRow(set []sqltable.Column) string {
	return "UPDATE " + s.From() + " SET " + s.assignments(set, s.Dialect.Param) + " WHERE " + s.matchesKey(s.Dialect.Param)
}

// matchesKey compares the key with the first operands, which are counted from 1.
func (s *schema) matchesKey(operand func(n int) string) string {
	conditions := make([]string, len(s.Key))
	for i, c := range s.Key {
		conditions[i] = c.Ref() + " = " + operand(i+1)
	}
	return strings.Join(conditions, " AND ")
}

// assignments sets columns to the operands that follow those of matchesKey.
func (s *schema) assignments(set []sqltable.Column, operand func(n int) string) string {
	list := make([]string, len(set))
	for i, c := range set {
		list[i] = quotedName(c) + " = " + operand(len(s.Key)+i+1)
	}
	return strings.Join(list, ", ")
}

func execForEach(ctx context.Context, tx *sql.Tx, text string, rows []sqltable.Row) error {
	statement, err := tx.PrepareContext(ctx, text)
	if err != nil {
		return err
	}
	defer statement.Close()
	ctx = context.WithoutCancel(ctx) // drivers start a goroutine for each call that can be canceled
	for _, row := range rows {
		if _, err := statement.ExecContext(ctx, slices.Concat(row.Key, row.Values)...); err != nil {
			return err
		}
	}
	return nil
}
