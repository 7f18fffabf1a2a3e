package column

import (
	"fmt"
	"strings"
)

func init() {
	scenarios["PlaintextReadsAsCells"] = testPlaintextReadsAsCells
	scenarios["PlaintextSearchIsNarrow"] = testPlaintextSearchIsNarrow
}

// answers runs every kind of query on the column v, with each of its values as the operand.
func (x *fixture) answers(table *Table) string {
	all, err := table.Select(x.Context(), Query{OrderBy: "v"})
	x.check(err)
	queries := []Query{where("v", IsNull, nil), where("v", NotNull, nil), where("v", In, []any{all.Rows[0]["v"], all.Rows[1]["v"]})}
	for _, row := range all.Rows {
		queries = append(queries, Query{OrderBy: "v", Limit: 2, After: row}, Query{OrderBy: "v", Limit: 2, After: row, Descending: true})
		if v := row["v"]; v != nil {
			queries = append(queries, where("v", Eq, v), where("v", Lt, v), where("v", Ge, v))
		}
	}

	text := fmt.Sprintf("%#v\n", all.Rows)
	for _, query := range queries {
		text += fmt.Sprintln(query, x.selected(table, "id", query), x.streamed(table, "id", query))
	}
	return text
}

// The rows have no cells until the drop, which must change no answer.
func testPlaintextReadsAsCells(x *fixture) {
	const texts = "'a long common prefix 2'|'a long common prefix 1'|'Éva'|'éva'|'Kİm'|'kim'|'KIM'|''"
	const moments = "'2024-10-27 02:30:00+02'|'2024-10-27T01:00:00Z'|'1900-02-01 00:00:00.5'"
	x.url += x.pick("", "&default_query_exec_mode=describe_exec") // the same statements return changing types
	x.reset()
	for _, c := range []struct {
		sqlite, postgres string
		kind             Type
		fold             bool
		values           string
	}{
		{"text", `varchar(30) COLLATE "und-x-icu"`, Text, false, texts},
		{"text", "text", Text, true, texts},
		{"text COLLATE NOCASE", "citext", Text, false, texts},
		{"text COLLATE RTRIM", "char(4)", Text, false, "'b '|'b'|'A'"},
		{"uuid", "inet", Text, false, "'10.0.0.1'|'9.0.0.0/8'"},
		{"datetime", "timestamptz", Text, false, moments},
		{"int", "smallint", Int, false, "10|9|-1|9"},
		{"text", "text", Int, false, "'10'|'9'|'-1'"},
		{"decimal", "numeric(6, 2)", Decimal(2), false, "10|9.5|-0.07"},
		{"date", "date", Date, false, "'2024-02-01'|'2024-01-02'"},
		{"datetime", "timestamptz", Timestamp, false, moments},
		{"text", "timestamp", Timestamp, false, moments},
		{"bool", "boolean", Bool, false, "true|false"},
		{"blob", "bytea", Bytes, false, x.pick("x'0100'|x'01'|x''", `'\x0100'|'\x01'|''`)},
	} {
		declared := x.pick(c.sqlite, c.postgres)
		x.exec("CREATE TABLE staff (id integer PRIMARY KEY, v " + declared + ")")
		m := Migration{Column: "v", Type: c.kind, FoldCase: c.fold, Index: Order, AcceptLeakage: true, Report: func(Finding) {}}
		x.check(errorOf(Encrypt(x.Context(), x.config, m)))
		for id, value := range strings.Split("NULL|"+c.values, "|") {
			x.exec(fmt.Sprintf("INSERT INTO staff (id, v) VALUES (%d, %s)", id, value))
		}

		table := x.openMigrating("v")
		before := x.answers(table)
		first, err := table.Select(x.Context(), where("id", Eq, 1))
		x.check(err)
		x.check(table.Update(x.Context(), first.Rows...))
		m.DropPlaintext = true
		x.check(errorOf(Encrypt(x.Context(), x.config, m)))
		x.same(fmt.Sprintf("the answers for %s in %s", c.kind, declared), x.answers(table), before)
		x.exec("DROP TABLE staff; DELETE FROM tae_columns")
	}
}

func testPlaintextSearchIsNarrow(x *fixture) {
	x.fill(50)
	x.exec("UPDATE staff SET note = 'Note' || id")
	x.backfill("pay", Int)
	x.check(errorOf(Encrypt(x.Context(), x.config, Migration{Column: "note", Type: Text, FoldCase: true})))
	table := x.openMigrating("pay", "note")
	for _, query := range []Query{where("pay", Eq, 20), where("pay", Lt, 20), where("note", Eq, "NOTE7"), {OrderBy: "pay", Limit: 1}} {
		result, err := table.Select(x.Context(), query)
		x.check(err)
		if len(result.Rows) != 1 || result.Examined > 2 {
			x.Errorf("%v: got %d of %d examined rows, want 1 of at most 2", query, len(result.Rows), result.Examined)
		}
	}

	// The index that the guide suggests serves a search that ignores case.
	expression := fmt.Sprintf(x.pick(sqliteLowercase, postgresLowercase), "note")
	x.config.DB.SetMaxOpenConns(1)
	x.exec("CREATE INDEX lowercase ON staff ((" + expression + "))" + x.pick("", "; SET enable_seqscan = off"))
	p, err := newPlan(table.schema, where("note", Eq, "NOTE7"))
	x.check(err)
	statement, args, err := p.statement(x.Context(), x.config.DB, nil)
	x.check(err)
	x.contains(fmt.Sprint(x.column(x.pick("EXPLAIN QUERY PLAN ", "EXPLAIN ")+statement, args...)), "lowercase")
}
