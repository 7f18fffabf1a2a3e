package sqlschema

import (
	"context"
	"database/sql"
	"slices"

	"github.com/tae/tae/internal/sql/sqltable"
)

// postgresRowStores lists the columns that store rows of the table, also within arrays, domains,
// ranges and other composite types.
const postgresRowStores = withFamily + `,
holder (type) AS (
	SELECT reltype FROM family JOIN pg_class c ON c.oid = id
	UNION SELECT CASE classid WHEN 'pg_type'::regclass THEN objid ELSE (SELECT reltype FROM pg_class WHERE oid = objid) END
	FROM holder JOIN pg_depend ON refclassid = 'pg_type'::regclass AND refobjid = type
	WHERE classid = 'pg_type'::regclass OR classid = 'pg_class'::regclass AND objsubid > 0)
SELECT 'column', attname, attrelid::regclass::text, '' FROM holder JOIN pg_attribute ON atttypid = type JOIN pg_class c ON c.oid = attrelid
WHERE relkind IN ('r', 'p', 'm') AND attinhcount = 0 ORDER BY 3, 2`

// postgresRowUsers lists the expressions with a reference to a whole row, such as to_jsonb(staff).
// PostgreSQL records no dependency on its columns, so the parsed form is searched.
const postgresRowUsers = withFamily + `
SELECT DISTINCT object FROM family JOIN pg_class t ON t.oid = id, LATERAL (
	SELECT pg_describe_object('pg_class'::regclass, ev_class, 0), ev_action::text FROM pg_rewrite
		WHERE oid IN (SELECT objid FROM pg_depend WHERE classid = 'pg_rewrite'::regclass AND refobjid = id)
	UNION ALL SELECT pg_describe_object(tableoid, oid, 0), concat(polqual, polwithcheck) FROM pg_policy
	UNION ALL SELECT pg_describe_object(tableoid, oid, 0), conbin::text FROM pg_constraint WHERE conrelid = id
	UNION ALL SELECT 'index ' || indexrelid::regclass, concat(indexprs, indpred) FROM pg_index WHERE indrelid = id
) e (object, tree) WHERE strpos(tree, ':varattno 0 :vartype ' || reltype || ' ') > 0 ORDER BY 1`

// inspectRowUses finds what depends on the column only by way of the whole row.
func (p *postgresPlan) inspectRowUses(ctx context.Context, tx *sql.Tx) error {
	// A new index keeps the values, and so does the way back while the plaintext is still there.
	if !p.From.plaintext() && position(p.Table, p.To.Value) >= 0 {
		return nil
	}
	stores, err := objects(ctx, tx, postgresRowStores, p.Table.SQL)
	if err != nil {
		return err
	}
	for _, o := range stores {
		p.Add(Blocked, o.String(), "stores whole rows of the table, which would lose %q; convert it to another type first, such as jsonb", p.From.Value)
	}
	users, err := texts(ctx, tx, postgresRowUsers, p.Table.SQL)
	for _, object := range users {
		p.Add(Warning, object, "uses whole rows, which will have %q in place of %q", p.To.Value, p.From.Value)
	}
	return err
}

// passesRows reports whether a trigger's function does more with a whole row than to compare or
// return it, as one that logs to_jsonb(OLD) does.
func (f function) passesRows() bool {
	body, ignored := tokenize(sqltable.Postgres, f.body), false
	for i, t := range body {
		switch {
		case t.is("return", "if", "elsif"):
			ignored = true
		case t.is(";", "then"):
			ignored = false
		case !ignored && t.is("new", "old") && (!body.at(i+1).is(".", ":", "=") || body.at(i+2).is("*", ":")):
			return true
		}
	}
	return f.transitionTable && slices.ContainsFunc(body, func(t token) bool {
		return t.is("to_json", "to_jsonb", "row_to_json", "json_agg", "jsonb_agg", "hstore")
	})
}
