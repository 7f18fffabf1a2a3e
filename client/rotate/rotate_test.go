package rotate_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/rotate"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/taetest"
)

func setup(t *testing.T) (c *taetest.Cluster, k *client.Keyset, object []byte) {
	c = taetest.NewCluster(t, 3, 2)
	k = c.Client("app").Keyset("default")
	object, err := k.Encrypt(t.Context(), []byte("m"), nil)
	if err != nil {
		t.Fatal(err)
	}
	return c, k, object
}

func TestRunOnDirectory(t *testing.T) {
	c, k, object := setup(t)
	dir := t.TempDir()
	expect := func(o rotate.Options, want rotate.Report, wantErr error) {
		t.Helper()
		got, err := rotate.Run(t.Context(), k, rotate.Path(dir), o)
		if got.OtherKeysets, got.NotCovered = nil, nil; !errors.Is(err, wantErr) || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v, %v", got, err, want, wantErr)
		}
	}
	expect(rotate.Options{}, rotate.Report{}, rotate.ErrCheckFailed)
	expect(rotate.Options{AllowEmpty: true}, rotate.Report{}, nil)
	for name, content := range map[string][]byte{"object": object, "notes": []byte("text"), "export.br": []byte("packed")} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c.Rotate("default")
	expect(rotate.Options{CheckOnly: true, AllowSkipped: true}, rotate.Report{LeftBehind: 1, Free: 1, NotExamined: 1}, rotate.ErrCheckFailed)
	expect(rotate.Options{}, rotate.Report{Rotated: 1, Current: 1, Free: 1, NotExamined: 1}, rotate.ErrCheckFailed)
	expect(rotate.Options{AllowSkipped: true}, rotate.Report{Current: 1, Free: 1, NotExamined: 1}, nil)

	if err := os.Link(filepath.Join(dir, "object"), filepath.Join(t.TempDir(), "link")); err != nil {
		t.Fatal(err)
	}
	c.Rotate("default")
	expect(rotate.Options{}, rotate.Report{Rotated: 1, Current: 1, Free: 1, NotExamined: 2}, rotate.ErrCheckFailed)
}

func TestNewTimes(t *testing.T) {
	c, k, object := setup(t)
	c.Rotate("default")
	for _, newTimes := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "object")
		must.Succeed(t, os.WriteFile(path, object, 0o600))
		must.Succeed(t, os.Chtimes(path, time.Time{}, time.Unix(1e9, 0)))
		_, err := rotate.Run(t.Context(), k, rotate.Path(path), rotate.Options{NewTimes: newTimes})
		must.Succeed(t, err)

		info, err := os.Stat(path)
		must.Succeed(t, err)
		if isNew := time.Since(info.ModTime()) < time.Hour; isNew != newTimes {
			t.Errorf("new times %t: the file has the time %v", newTimes, info.ModTime())
		}
	}
}

func TestRunOnDatabaseIncludesIndexKeys(t *testing.T) {
	c, k, object := setup(t)
	url := sqltest.SQLite(t)
	db := sqltest.Open(t, url)
	sqltest.Exec(t, db, "CREATE TABLE users (id integer PRIMARY KEY, ssn blob)")
	sqltest.Exec(t, db, "CREATE TABLE tae_columns (table_name text, column_name text, index_key blob, PRIMARY KEY (table_name, column_name))")
	sqltest.Exec(t, db, "INSERT INTO users VALUES (1, $1)", object)
	sqltest.Exec(t, db, "INSERT INTO tae_columns VALUES ('users', 'ssn', $1)", object)
	c.Rotate("default")
	if report, err := rotate.Run(t.Context(), k, rotate.Database(url), rotate.Options{}); err != nil || report.Rotated != 2 || report.Current != 2 {
		t.Errorf("%+v, %v", report, err)
	}
	sqltest.Exec(t, db, "DELETE FROM users")
	if report, err := rotate.Run(t.Context(), k, rotate.Database(url), rotate.Options{}); !errors.Is(err, rotate.ErrCheckFailed) {
		t.Errorf("an index key passed for data: %+v, %v", report, err)
	}
}

// An eventfulStore lets something happen at the end of its listing.
type eventfulStore struct {
	client.MemoryStore
	event func()
}

func (s *eventfulStore) List(ctx context.Context, after string, yield func(string) bool) error {
	defer s.event()
	return s.MemoryStore.List(ctx, after, yield)
}

func TestCheckFailsIfEpochBeginsMeanwhile(t *testing.T) {
	c, k, object := setup(t)
	s := &eventfulStore{event: func() { c.Rotate("default") }}
	s.Put("o", object)
	if report, err := rotate.Run(t.Context(), k, rotate.Store(s), rotate.Options{CheckOnly: true}); !errors.Is(err, client.ErrEpoch) {
		t.Errorf("%+v, %v", report, err)
	}
}
