//go:build integration

package sql

import (
	"testing"

	"github.com/tae/tae/internal/rotation/place"
	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationPlaces(t *testing.T) {
	t.Run("PostgreSQL", func(t *testing.T) { testPlaces(t, sqltest.StartPostgres(t).Server) })
	sqltest.EachMySQL(t, testPlaces)
}

func testPlaces(t *testing.T, server *sqltest.Server) {
	fingerprint := func(s Source, url string) string {
		target, err := s.Open(t.Context(), url, func(error) {})
		if err != nil {
			t.Fatal(err)
		}
		defer target.Close()
		return place.Fingerprint(t.Context(), target, nil)
	}
	seen := map[string]bool{"": true}
	for range 2 {
		url := server.NewDatabase(t)
		db := sqltest.Open(t, url)
		sqltest.Exec(t, db, "CREATE TABLE m (id integer PRIMARY KEY, a text, b text)")
		t.Setenv("SAME", url)
		for _, s := range []Source{{}, {Table: "m", Columns: []string{"a"}}, {Table: "m", Columns: []string{"b"}}} {
			before := fingerprint(s, url)
			sqltest.Exec(t, db, "TRUNCATE TABLE m")
			if after := fingerprint(s, "env:SAME"); seen[before] || after != before {
				t.Errorf("%+v: got %q, then %q; want one fingerprint that no other place has", s, before, after)
			}
			seen[before] = true
		}
	}
}
