//go:build integration

package sql

import (
	"fmt"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/testing/sqltest"
)

// Row 1 fills its column, and grows when vault:v1: becomes vault:v10:.
func TestIntegrationDryRunChecksWidths(t *testing.T) {
	test := func(t *testing.T, url, alter string) {
		f := newFixture(t, url)
		for range 8 {
			f.cluster.Rotate("default")
		}
		f.exec(fmt.Sprintf("CREATE TABLE cards (id int PRIMARY KEY, card varchar(%d), note text);\n", len(f.objects.Replace("vault:v1:BASE64"))) +
			"INSERT INTO cards VALUES (1, 'vault:v1:BASE64', NULL), (2, 'BASE64', NULL)")
		dryRun := rotation.Options{RotateOptions: client.RotateOptions{DryRun: true}}
		for _, source := range []Source{{}, {Table: "cards", Columns: []string{"card"}}} {
			f.pass(source, dryRun, counts{1, 0, 1, 0}, `column "card" is too narrow`, alter)
		}
		f.pass(Source{}, checking, counts{2, 0, 0, 0})
		f.pass(Source{}, rotating, counts{1, 0, 1, 0}, `column "card" is too narrow`)
		f.exec("ALTER TABLE cards " + alter)
		f.pass(Source{}, dryRun, counts{1, 1, 0, 0})
		f.pass(Source{}, rotating, counts{1, 1, 0, 0})
	}
	t.Run("PostgreSQL", func(t *testing.T) { test(t, sqltest.StartPostgres(t).URL, `ALTER COLUMN "card" TYPE text`) })
	t.Run("MySQL", func(t *testing.T) { test(t, sqltest.StartMySQL(t).NewDatabase(t), "MODIFY `card` varchar(512)") })
}
