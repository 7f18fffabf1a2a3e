//go:build integration

package column

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationPlanOfPostgresTypes(t *testing.T) {
	server := sqltest.StartPostgres(t)

	t.Run("TimeZones", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.exec(`CREATE DOMAIN moment AS timestamptz(3); CREATE TABLE staff (id int PRIMARY KEY, zoned timestamptz, local timestamp, domain moment);
			CREATE ROLE app; CREATE ROLE stranger; GRANT INSERT ON staff TO app; ALTER ROLE stranger SET timezone = 'Asia/Tokyo'`)
		zones := func(session, column string) (named []string) {
			x.config.DB = sqltest.Open(t, x.url+"&timezone="+session)
			for line := range strings.Lines(x.warningsOf(Encrypt, Migration{Column: column, Type: Timestamp, DryRun: true})) {
				if zone, ok := strings.CutPrefix(line, "time zone "); ok {
					named = append(named, strings.Fields(zone)[0])
				}
			}
			return named
		}
		x.equal(zones("Etc/UTC", "zoned"), "")
		x.equal(zones("Europe/Berlin", "zoned"), "Europe/Berlin")
		x.equal(zones("Europe/Berlin", "domain"), "Europe/Berlin")
		x.equal(zones("Europe/Berlin", "local"), "")

		x.exec("ALTER ROLE app SET timezone = 'America/Lima'; ALTER DATABASE " + x.column("SELECT current_database()")[0] + " SET timezone = 'Africa/Cairo'")
		x.equal(zones("UTC", "zoned"), "Africa/Cairo America/Lima")
	})

	t.Run("NullsNotDistinct", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.exec(`CREATE TABLE staff (id int PRIMARY KEY, team int, note text, UNIQUE NULLS NOT DISTINCT (team, note));
			INSERT INTO staff VALUES (1, NULL, 'a'), (2, NULL, 'A')`)
		x.contains(x.warningsOf(Encrypt, Migration{Column: "note", Type: Text, Index: Equal, FoldCase: true, DryRun: true}), "rows 1 and 2")
	})

	t.Run("JSONGoesBack", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.exec("CREATE DOMAIN document AS jsonb; CREATE TABLE staff (id int PRIMARY KEY, plain jsonb, domain document); INSERT INTO staff VALUES (1), (2)")
		for _, column := range []string{"plain", "domain"} {
			table, m := x.encrypt(column, Text, None), Migration{Column: column}
			x.check(table.Update(t.Context(), Row{"id": 1, column: "no JSON"}))
			x.refused(errorOf(Decrypt(t.Context(), x.config, m)), "ValuesOnly")
			x.check(table.Update(t.Context(), Row{"id": 1, column: `{"street":"\u00c5s","no":1e2}`}))

			// Under this name, the trigger is not suppressed.
			x.exec(`CREATE FUNCTION spoil() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
					RETURN jsonb_populate_record(NEW, jsonb_build_object(TG_ARGV[0], to_jsonb(NEW) -> TG_ARGV[0] #- ''{no}'')); END';
				CREATE TRIGGER tae_0000000000000000_spoil BEFORE UPDATE ON staff FOR EACH ROW WHEN (NEW.id = 1) EXECUTE FUNCTION spoil('` + column + `')`)
			x.fails(errorOf(Decrypt(t.Context(), x.config, m)), ErrValue, "row 1")
			x.exec("DROP FUNCTION spoil CASCADE")

			x.contains(x.warningsOf(Decrypt, m), "server log")
			x.equal(x.column("SELECT "+column+"::text FROM staff ORDER BY id"), `{"no": 100, "street": "Ås"} <nil>`)
		}
	})
}
