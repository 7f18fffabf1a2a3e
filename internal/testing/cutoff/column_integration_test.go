//go:build integration

package cutoff_test

import (
	"io"
	"testing"

	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/sql/sqltable"
	"github.com/tae/tae/internal/testing/cutoff"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

func TestIntegrationCutConnectionsOfColumns(t *testing.T) {
	ctx, server := t.Context(), sqltest.StartPostgres(t)
	direct := column.Config{DB: sqltest.Open(t, server.URL), Client: taetest.NewCluster(t, 3, 2).Client("app"), Table: "staff"}
	sqltest.Exec(t, direct.DB, "CREATE TABLE staff (id bigint PRIMARY KEY, email text, phone text)")
	sqltest.Exec(t, direct.DB, "INSERT INTO staff VALUES (1, 'a', '1'), (2, 'b', '2')")
	quiet := func(column.Finding) {}
	_, err := column.Encrypt(ctx, direct, column.Migration{Column: "email", Type: column.Text, Index: column.Equal, DropPlaintext: true, Report: quiet})
	must.Succeed(t, err)

	// Each call has a sweep of its own, so that a few cuts reach all of them.
	sweep := func(name string, call func(t *testing.T, config column.Config) error) {
		t.Run(name, func(t *testing.T) {
			cutoff.Sweep{Most: testtier.Pick(t, 6, 0)}.Run(t, func(l *cutoff.Line, check func(error)) {
				config := direct
				config.DB = connect(t, forwardDatabase(t, l, server, server.URL))
				defer config.DB.Close()
				err := call(t, config)
				if check(err); err != nil && !sqltable.Transient(err) { // which decides the exit code of a command
					t.Errorf("not recognized as an outage: %v", err)
				}
			})
		})
	}
	for name, migrate := range map[string]func(column.Config) (int64, error){
		"Encrypt": func(c column.Config) (int64, error) {
			return column.Encrypt(ctx, c, column.Migration{Column: "phone", Type: column.Text, DryRun: true, Report: quiet})
		},
		"Decrypt": func(c column.Config) (int64, error) {
			return column.Decrypt(ctx, c, column.Migration{Column: "email", DryRun: true, Report: quiet})
		},
		"Reindex": func(c column.Config) (int64, error) {
			return column.Reindex(ctx, c, column.Migration{Column: "email", DryRun: true, Report: quiet})
		},
		"Move": func(c column.Config) (int64, error) {
			return column.Move(ctx, c, column.Migration{Column: "email", DryRun: true, Report: quiet})
		},
	} {
		sweep(name, func(_ *testing.T, config column.Config) error { _, err := migrate(config); return err })
	}
	sweep("Check", func(t *testing.T, config column.Config) error {
		rows, err := column.Check(ctx, config, func(f column.Fault) error { t.Errorf("the cut passes for damage: %v", f); return nil })
		if err == nil && rows != 2 {
			t.Errorf("the check has passed after %d of 2 rows", rows)
		}
		return err
	})

	t.Run("Table", func(t *testing.T) {
		cutoff.Sweep{Most: testtier.Pick(t, 40, 0)}.Run(t, func(l *cutoff.Line, check func(error)) {
			config := direct
			config.DB = connect(t, forwardDatabase(t, l, server, server.URL))
			defer config.DB.Close()
			table, err := column.Open(ctx, config, "email")
			if check(err); err != nil {
				return
			}

			check(table.Update(ctx, column.Row{"id": int64(1), "email": "a"}))
			result, err := table.Select(ctx, column.Query{})
			if check(err); err == nil && len(result.Rows) != 2 {
				t.Errorf("Select has returned %d of 2 rows", len(result.Rows))
			}
			rows := 0
			for _, err = range table.Rows(ctx, column.Query{}) {
				rows++
			}
			if check(err); err == nil && rows != 2 {
				t.Errorf("Rows has ended after %d of 2 rows", rows)
			}
		})
	})

	t.Run("the caller's own io.EOF", func(t *testing.T) {
		sqltest.Exec(t, direct.DB, `UPDATE staff SET email`+sqltable.ValueSuffix+` = (SELECT email`+sqltable.ValueSuffix+` FROM staff WHERE id = 2)`)
		if _, err := column.Check(ctx, direct, func(column.Fault) error { return io.EOF }); err != io.EOF {
			t.Errorf("got %v, want the error of report", err)
		}
	})
}
