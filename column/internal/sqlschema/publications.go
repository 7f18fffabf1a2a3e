package sqlschema

import (
	"context"
	"database/sql"

	"github.com/tae/tae/internal/sql/sqltable"
)

const postgresPublications = withFamily + `
SELECT DISTINCT quote_ident(pubname)
FROM pg_publication_tables JOIN pg_namespace n ON nspname = schemaname JOIN pg_class c ON relnamespace = n.oid AND relname = tablename
WHERE c.oid IN (SELECT id FROM family) ORDER BY 1`

// Publications warns of each publication of a table, named as SQL, whose columns will change.
// Logical replication does not change the subscribers' tables, and effect says what follows.
func Publications(ctx context.Context, tx *sql.Tx, dialect sqltable.Dialect, table, effect string) (found Findings, err error) {
	if dialect != sqltable.Postgres {
		return nil, nil
	}
	names, err := texts(ctx, tx, postgresPublications, table)
	for _, name := range names {
		found.Add(Warning, "publication "+name, "its subscribers %s", effect)
	}
	return found, err
}
