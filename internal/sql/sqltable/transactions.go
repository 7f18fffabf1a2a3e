package sqltable

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// A Transaction is an open transaction, with one of its write locks if it has any.
type Transaction struct {
	ID    string // tells it from later transactions of its session
	Owner string // by which an administrator finds it
	Lock  Lock
	Table string // the Relation.Label for LocksTable
}

// A Lock says what a transaction may have written to.
type Lock int

// The kinds of Lock.
const (
	LocksNothing   Lock = iota
	LocksTable          // or one of its partitions
	LocksNewTable       // one that other sessions cannot see yet
	LocksAnyTable       // the database does not say which
	LocksElsewhere      // as LocksAnyTable, in a session that uses another database of the server
)

func readTransactions(ctx context.Context, q Querier, query string) (all []Transaction, err error) {
	err = Each(ctx, q, func(rows *sql.Rows) error {
		var x Transaction
		err := rows.Scan(&x.ID, &x.Owner, &x.Lock, &x.Table)
		all = append(all, x)
		return err
	}, query)
	return all, err
}

// Every role may read pg_locks. A prepared transaction has no process, and autovacuum no role.
var postgresTransactions = fmt.Sprintf(`
WITH RECURSIVE here AS (SELECT oid FROM pg_database WHERE datname = current_database()),
locks AS (
	SELECT l.* FROM pg_locks l LEFT JOIN pg_stat_activity a ON a.pid = l.pid
	WHERE (l.pid IS NULL OR l.pid <> pg_backend_pid() AND a.usesysid IS NOT NULL) AND (TABLE here) IN (l.database, a.datid)),
written (id, relation) AS (
	SELECT virtualtransaction, relation FROM locks
	WHERE locktype = 'relation' AND mode IN ('RowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
	UNION SELECT id, inhparent FROM written JOIN pg_inherits ON inhrelid = relation)
SELECT id, coalesce('process ' || pid, 'a prepared transaction in pg_prepared_xacts'),
	CASE WHEN relation IS NULL THEN %d WHEN c.oid IS NULL THEN %d ELSE %d END, coalesce(nspname || '.' || relname, '')
FROM (SELECT virtualtransaction, min(pid) FROM locks GROUP BY 1) x (id, pid) LEFT JOIN written USING (id)
LEFT JOIN pg_class c ON c.oid = relation LEFT JOIN pg_namespace n ON n.oid = relnamespace`, LocksNothing, LocksNewTable, LocksTable)

func (postgres) Transactions(ctx context.Context, db *sql.DB) ([]Transaction, error) {
	return readTransactions(ctx, db, postgresTransactions)
}

// A transaction's own ID changes at its first write. The session's own row has its query in
// place of an owner.
const mysqlTransactions = `
SELECT concat(IF(trx_mysql_thread_id = 0, trx_id, trx_mysql_thread_id), ' ', trx_started),
	CASE trx_mysql_thread_id WHEN 0 THEN 'a transaction in XA RECOVER' WHEN connection_id() THEN coalesce(trx_query, '')
		ELSE concat('connection ', trx_mysql_thread_id) END, %s
FROM information_schema.innodb_trx LEFT JOIN information_schema.processlist p ON p.id = trx_mysql_thread_id %s`

// Only MySQL names the tables, and only with its performance schema. A lock on a table's
// definition lasts for the transaction, and is far cheaper to list than those on rows.
const mysqlSeesLocks = `
SELECT @@performance_schema AND EXISTS (SELECT 1 FROM performance_schema.metadata_locks m
	JOIN performance_schema.threads h ON h.thread_id = m.owner_thread_id WHERE h.processlist_id = connection_id())`

func (d mysql) Transactions(ctx context.Context, db *sql.DB) ([]Transaction, error) {
	var seesLocks bool
	if err := db.QueryRowContext(ctx, mysqlSeesLocks).Scan(&seesLocks); Transient(err) {
		return nil, err
	}
	unnamed := fmt.Sprintf("WHEN trx_rows_modified = 0 THEN %d WHEN p.db <> database() THEN %d ELSE %d END", LocksNothing, LocksElsewhere, LocksAnyTable)
	if !seesLocks {
		return d.readFresh(ctx, db, fmt.Sprintf(mysqlTransactions, "CASE "+unnamed+", ''", ""))
	}
	return d.readFresh(ctx, db, fmt.Sprintf(mysqlTransactions,
		fmt.Sprintf("CASE WHEN m.object_name IS NOT NULL THEN %d %s, concat_ws('.', m.object_schema, m.object_name)", LocksTable, unnamed), `
LEFT JOIN performance_schema.threads h ON h.processlist_id = trx_mysql_thread_id
LEFT JOIN performance_schema.metadata_locks m ON m.owner_thread_id = h.thread_id AND m.object_type = 'TABLE' AND m.lock_type LIKE '%WRITE%'`))
}

// readFresh repeats a query of innodb_trx until that lists the query itself. The server serves
// an old copy of the table until nobody has read it for 100 ms.
func (d mysql) readFresh(ctx context.Context, db *sql.DB, query string) (all []Transaction, err error) {
	for range 10 {
		mark := fmt.Sprintf("/* %016x */", rand.Uint64())
		err := d.Transact(ctx, db, func(tx Tx) (err error) {
			if err = ExecAll(ctx, tx, "START TRANSACTION WITH CONSISTENT SNAPSHOT"); err == nil {
				all, err = readTransactions(ctx, tx, mark+query)
			}
			return err
		})
		listed := len(all)
		if all = slices.DeleteFunc(all, func(x Transaction) bool { return strings.HasPrefix(x.Owner, mark) }); err != nil || len(all) < listed {
			return all, err
		}
		select {
		case <-time.After(110*time.Millisecond + rand.N(200*time.Millisecond)): // out of step with other checks
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, errors.New("another session reads innodb_trx so often that the server does not refresh it")
}

// Transactions takes the write lock for an instant: there is one, and no other way to see it.
func (sqlite) Transactions(ctx context.Context, db *sql.DB) (all []Transaction, err error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer conn.Raw(func(any) error { return driver.ErrBadConn }) // closing it ends the transaction and the setting
	err = ExecAll(ctx, conn, "PRAGMA busy_timeout = 200", "BEGIN IMMEDIATE")
	if err != nil && strings.Contains(err.Error(), "database is locked") {
		return []Transaction{{ID: "writer", Owner: "another connection", Lock: LocksAnyTable}}, nil
	}
	return nil, cmp.Or(err, ctx.Err())
}
