//go:build system && integration && unix

package rotation

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sql/sqltable"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
)

// A customerTable is an application's table, with the same secret as bytes and within JSON.
type customerTable struct {
	url      string
	db       *sql.DB
	versions []int // of each row's accountItem
}

func customerProfile(object []byte) string {
	return `{"card": "` + base64.StdEncoding.EncodeToString(object) + `"}`
}

func newCustomerTable(t testing.TB, url string, k *client.Keyset, rows int) *customerTable {
	c := &customerTable{url, sqltest.Open(t, url), make([]int, rows)}
	d, err := sqltable.Detect(t.Context(), c.db)
	if err != nil {
		t.Fatal(err)
	}
	sqltest.Exec(t, c.db, "CREATE TABLE customers (id integer PRIMARY KEY, email text, note text, secret "+d.BlobType()+", profile json)")
	const batch = 500
	for from := 0; from < rows; from += batch {
		items := make([]client.Item, min(batch, rows-from))
		for i := range items {
			items[i] = accountItem(from+i, 0)
		}
		results, err := k.EncryptBatch(t.Context(), items)
		if err != nil {
			t.Fatal(err)
		}
		var tuples []string
		var args []any
		for i, r := range results {
			note := strings.Repeat("Call before delivery. ", i%10)
			tuples = append(tuples, fmt.Sprintf("(%d, 'user%[1]d@example.com', '%s', %s, %s)", from+i, note, d.Param(2*i+1), d.Param(2*i+2)))
			args = append(args, r.Data, customerProfile(r.Data))
		}
		if _, err := c.db.Exec("INSERT INTO customers VALUES "+strings.Join(tuples, ", "), args...); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// write updates rows until ctx ends. It does not retry, so a deadlock would show.
func (c *customerTable) write(ctx context.Context, k *client.Keyset) error {
	for random := rand.New(rand.NewPCG(1, 2)); ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		id := 4 * random.IntN(len(c.versions)/4) // leaves most rows to the rotation
		c.versions[id]++
		item := accountItem(id, c.versions[id])
		object, err := k.Encrypt(context.WithoutCancel(ctx), item.Data, item.AAD)
		if err == nil {
			err = sqltest.Try(c.db, "UPDATE customers SET secret = $1, profile = $2 WHERE id = $3", object, customerProfile(object), id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *customerTable) verify(t *testing.T, k *client.Keyset) {
	var items []client.Item
	err := sqltable.Each(t.Context(), c.db, func(rows *sql.Rows) error {
		var id, secret, text []byte
		var profile struct{ Card []byte }
		if err := rows.Scan(&id, &secret, &text); err != nil {
			return err
		}
		err := json.Unmarshal(text, &profile)
		items = append(items, client.Item{Data: secret, AAD: id}, client.Item{Data: profile.Card, AAD: id})
		return err
	}, "SELECT id, secret, profile FROM customers ORDER BY id")
	if err != nil {
		t.Fatal(err)
	}
	results, err := k.DecryptBatch(t.Context(), items)
	if err != nil || len(results) != 2*len(c.versions) {
		t.Fatalf("%s: %d cells, %v", c.url, len(results), err)
	}
	for i, r := range results {
		if want := accountItem(i/2, c.versions[i/2]).Data; !bytes.Equal(r.Data, want) {
			t.Fatalf("%s: row %d holds %q, %v; want %q", c.url, i/2, r.Data, r.Err, want)
		}
	}
}

// Each kind of database is rotated under concurrent writes, directly and then by a worker.
// No write is lost, and everything decrypts without the old epochs.
func TestIntegrationRotateDatabases(t *testing.T) {
	const rows = 1200
	cluster, k := e2e.RotateCluster(t, 3)
	cli, postgres := e2e.FilesClient{T: t, Config: cluster.ClientConfig()}, sqltest.StartPostgres(t)
	pooled := postgres.StartPgBouncer(t, postgres.NewDatabase(t)) // holds the queue too
	urls := []string{pooled, sqltest.SQLite(t)}
	if !testtier.SkipsCostly() {
		urls = append(urls, sqltest.StartMySQL(t).NewDatabase(t), sqltest.StartOracleMySQL(t).NewDatabase(t))
	}
	var tables []*customerTable
	for _, url := range urls {
		tables = append(tables, newCustomerTable(t, url, k, rows))
	}
	sqltest.Exec(t, tables[0].db, "CREATE SCHEMA archive; CREATE TABLE archive.keyless AS SELECT secret FROM customers LIMIT 3")
	sqltest.Exec(t, tables[1].db, "CREATE TABLE people (id integer PRIMARY KEY, name text); INSERT INTO people VALUES (1, 'findable')")
	cli.Run(0, "", nil, "column", "encrypt", "--db", tables[1].url, "--table", "people", "--column", "name", "--type", "text", "--index", "equal", "--drop-plaintext")
	sqltest.Exec(t, tables[0].db, `CREATE TABLE archive.log (id serial PRIMARY KEY, was jsonb);
		CREATE FUNCTION log() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO archive.log (was) VALUES (to_jsonb(old)); RETURN NULL; END';
		CREATE TRIGGER log AFTER UPDATE ON customers FOR EACH ROW WHEN (old.id = 1) EXECUTE FUNCTION log();
		UPDATE customers SET note = 'audited' WHERE id = 1`)
	var allowed []string
	for _, url := range urls[1:] {
		allowed = append(allowed, "--allow-store", url)
	}
	startQueueWorker(t, cli.Config, pooled, allowed...)

	for round, how := range [][]string{nil, {"--queue", pooled, "--range-size", "700"}} {
		e2e.NewEpoch(t, cluster, "files")
		for _, c := range tables {
			cli.Run(20, "customers.profile[1]: left behind", nil, "rotate", "--db", c.url, "--check")
			ctx, stop := context.WithCancel(t.Context())
			written := make(chan error, 1)
			go func() { written <- c.write(ctx, k) }()
			cli.Run(0, "0 failed", nil, append([]string{"rotate", "--db", c.url}, how...)...)
			cli.Run(0, `"excluded column `, nil, "rotate", "--db", c.url, "--check", "--json", "--exclude", "customers.note")
			stop()
			if err := <-written; err != nil {
				t.Fatal(err)
			}
		}
		e2e.DestroyEpoch(t, cluster, "files", uint16(round+1))
		for _, c := range tables {
			c.verify(t, k)
		}
	}
	logged, item := sqltest.Value[[]byte](t, tables[0].db, "SELECT (was->>'secret')::bytea FROM archive.log"), accountItem(1, 0)
	if plain, err := k.Decrypt(t.Context(), logged, item.AAD); !bytes.Equal(plain, item.Data) {
		t.Errorf("the audit log holds %q, %v", plain, err)
	}
	cli.Run(0, "findable", nil, "column", "query", "--db", tables[1].url, "--table", "people", "--where", "name = 'findable'")
}
