package queue

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/tae/tae/internal/sql/sqltable"
)

const keysOfWorkers = `
SELECT DISTINCT key FROM tae_rotate.run r
JOIN tae_rotate.river_job ON args @> jsonb_build_object('run',
	jsonb_build_object('store', r.settings->'store', 'keyset_id', r.settings->'keyset_id')),
jsonb_array_elements_text(metadata->'output'->'worker_keys') key
WHERE r.id = $1 AND key ~ '^[0-9a-f]{64}$' ORDER BY key`

// WorkerKeys returns the public keys, in hexadecimal, of the workers of a run. It includes earlier
// runs of the same store and keyset, whose reports may not have reached every node.
func (q *Queue) WorkerKeys(ctx context.Context, id int64) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, sqltable.DefaultTimeout)
	defer cancel()
	rows, _ := q.pool.Query(ctx, keysOfWorkers, id) // CollectRows returns its error
	return pgx.CollectRows(rows, pgx.RowTo[string])
}
