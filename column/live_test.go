package column

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tae/tae/internal/testing/sqltest"
)

// An application signs up users and finds them again, in plain SQL while it has no Table.
type application struct {
	config  Config
	table   *Table
	upgrade atomic.Bool // stands for a deployment
	users   []string
}

func (a *application) signUp(ctx context.Context, email string) (id int64, err error) {
	if a.table == nil {
		err = a.config.DB.QueryRowContext(ctx, "INSERT INTO staff (email) VALUES ($1) RETURNING id", email).Scan(&id)
		if err != nil {
			err = markDuplicate(err)
		}
		return id, err
	}
	keys, err := a.table.InsertReturning(ctx, Row{"email": email})
	if errors.Is(err, ErrStale) {
		if a.table, err = Open(ctx, a.config, "email"); err == nil || errors.Is(err, ErrInvalid) { // or no longer encrypted
			return a.signUp(ctx, email)
		}
	}
	if err != nil {
		return 0, err
	}
	return keys[0]["id"].(int64), nil
}

func (a *application) step(ctx context.Context) (err error) {
	if a.upgrade.Swap(false) {
		if a.table, err = Open(ctx, a.config, "email"); err != nil {
			return err
		}
	}
	email := fmt.Sprint("New", len(a.users), "@example.com")
	id, err := a.signUp(ctx, email)
	if err != nil {
		return err
	}
	a.users = append(a.users, email)
	if _, err := a.signUp(ctx, strings.ToUpper(email)); !errors.Is(err, ErrDuplicate) {
		return fmt.Errorf("a duplicate: %v", err)
	}
	if _, err := a.config.DB.ExecContext(ctx, "UPDATE staff SET active = true WHERE id = $1", id); err != nil {
		return err
	}
	return a.config.DB.QueryRowContext(ctx, "SELECT id FROM active WHERE id = $1", id).Scan(&id)
}

// asRole returns the configuration for a new PostgreSQL role.
func (x *fixture) asRole(role, grants string) Config {
	config := x.config
	x.exec("CREATE ROLE " + role + " LOGIN PASSWORD 'test'; GRANT " + grants + " TO " + role)
	x.Setenv("TEST_ROLE_URL", strings.Replace(x.url, "postgres@", role+":test@", 1))
	config.DB = sqltest.Open(x, "env:TEST_ROLE_URL")
	return config
}

func testLiveMigration(x *fixture) {
	x.skipIfShort()
	const rows = batchRows + 50
	app, owner := &application{config: x.config}, *x
	if x.postgres {
		owner.config = x.asRole("live_owner", "CREATE ON SCHEMA public")
	}
	owner.exec("CREATE TABLE staff (id " + x.pick("integer PRIMARY KEY AUTOINCREMENT", "bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY") +
		`, email varchar(80) NOT NULL, active boolean, stamp int DEFAULT 0);
		CREATE UNIQUE INDEX one_address ON staff (lower(email));
		CREATE VIEW active AS SELECT id, email FROM staff WHERE active;` + x.stampTrigger())
	x.exec(fmt.Sprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < %d) INSERT INTO staff (email) SELECT 'Old' || i FROM n", rows))
	if x.postgres {
		app.config = x.asRole("live_app", "SELECT, INSERT, UPDATE ON staff, active")
	}
	app.config.WritePlaintext = true
	ctx, schema := x.Context(), x.describe()

	// Each batch of a migration, locked or not, lets the application take a concurrent step.
	turns := make(chan struct{}, 100)
	var steps sync.WaitGroup
	defer close(turns)
	go func() {
		for range turns {
			if err := app.step(ctx); err != nil {
				x.Error("application:", err)
			}
			steps.Done()
		}
	}()
	m := Migration{Column: "email", Type: Text, Index: Equal, FoldCase: true, Progress: func(string, int64, int64) {
		steps.Add(1)
		turns <- struct{}{}
	}}
	migrate := func(step func(context.Context, Config, Migration) (int64, error)) {
		_, err := step(ctx, owner.config, m)
		m.Progress("", 0, 0)
		steps.Wait()
		x.check(err)
	}
	migrate(Encrypt)
	app.upgrade.Store(true)
	m.DropPlaintext = true
	migrate(Encrypt)
	migrate(Reindex)
	x.equal(x.selected(app.table, "email", where("email", In, []string{"OLD7", "new0@EXAMPLE.com"})), "New0@example.com Old7")
	migrate(Decrypt)

	x.same("the schema", x.describe(), schema)
	x.equal(x.column("SELECT count(*) FROM staff WHERE stamp = 0 AND email = 'Old' || id"), fmt.Sprint(rows))
	x.equal(x.column("SELECT email FROM staff WHERE stamp = 1 ORDER BY id"), strings.Join(app.users, " "))
}
