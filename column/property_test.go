package column

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// A sampleType has five values. The first three are in the table, as literals.
type sampleType struct {
	kind                     Type
	sqliteType, postgresType string
	values                   [5]string
}

var sampleTypes = []sampleType{
	{Text, "varchar(20)", `varchar(20) COLLATE "C"`, [5]string{"b", "Zoë", "", "c", "d"}},
	{Text, "text COLLATE NOCASE", "citext", [5]string{"b", "Zoë", "A", "c", "d"}},
	{Text, "text", "grade", [5]string{"b", "a", "e", "c", "d"}},
	{Int, "int", "amount", [5]string{"7", "-3", "900", "8", "9"}},
	{Decimal(2), "real", "real", [5]string{"123456.5", "2000000", "54321.25", "1.5", "2.5"}},
	{Decimal(2), "numeric(9,2)", "numeric(9,2)", [5]string{"0.5", "-7", "19.99", "1.5", "2.5"}},
	{Date, "date", "date", [5]string{"2020-02-03", "1999-12-31", "2020-03-02", "2021-01-02", "2021-01-03"}},
	{Timestamp, "datetime", "timestamp(3)", [5]string{"2020-02-03 04:05:06.789", "1999-12-31 00:00:00", "2020-03-02 00:00:00", "2021-01-02 00:00:00", "2021-01-03 00:00:00"}},
}

// A generatedSchema is a table "staff" with random dependents of its column v.
type generatedSchema struct {
	*fixture
	sampleType
	random                      *rand.Rand
	unique, notNull, hasDefault bool
}

func (g *generatedSchema) maybe(text string) string { return []string{text, "", ""}[g.random.IntN(3)] }

func (g *generatedSchema) statements() string {
	partitioned := g.postgres && g.random.IntN(3) == 0
	notNull, fallback := g.maybe(" NOT NULL"), g.maybe(" DEFAULT '"+g.values[4]+"'")
	check, inline, key, suffix := "CHECK (v <> '"+g.values[1]+"' OR id = 2)", g.maybe(" UNIQUE"), "id", g.maybe(g.pick(" WITHOUT ROWID", ""))
	if partitioned {
		inline, key, suffix = "", "day, id", " PARTITION BY RANGE (day); CREATE TABLE rest PARTITION OF staff DEFAULT"
	}
	constraint, index := g.maybe(", CONSTRAINT once UNIQUE (day, v)"), g.maybe("CREATE UNIQUE INDEX partial ON staff (v DESC, day) WHERE v IS NOT NULL AND id > 0;")
	g.unique, g.notNull, g.hasDefault = inline+constraint+index != "", notNull != "" || g.postgres && g.kind == Int, fallback != ""
	text := "CREATE TABLE staff (id integer NOT NULL, day date DEFAULT '2020-01-02', v " + g.pick(g.sqliteType, g.postgresType) + notNull + fallback + inline + g.maybe(" "+check) +
		", stamp int DEFAULT 0, twice int GENERATED ALWAYS AS (2 * id) STORED, PRIMARY KEY (" + key + ")" + constraint + g.maybe(", CONSTRAINT valid "+check) +
		g.maybe(", CONSTRAINT either CHECK (v IS NOT NULL OR id > 0)") + ")" + suffix + ";" + index +
		fmt.Sprintf("INSERT INTO staff (id, v) VALUES (1, '%s'), (2, '%s'), (3, '%s');", g.values[0], g.values[1], g.values[2]) +
		"CREATE TABLE badge (id int, day date, FOREIGN KEY (" + key + ") REFERENCES staff ON DELETE CASCADE); INSERT INTO badge SELECT id, day FROM staff;" +
		g.maybe("CREATE INDEX single ON staff (v);") + g.maybe("CREATE INDEX pair ON staff (stamp, v);") + g.maybe("CREATE INDEX other ON staff (stamp);") +
		g.maybe("CREATE VIEW listed AS SELECT id, v FROM staff WHERE id > 1;"+g.pick("", "GRANT SELECT ON listed TO PUBLIC;")) + g.maybe("CREATE VIEW ids AS SELECT id FROM staff;")
	if g.random.IntN(4) > 0 {
		text += g.stampTrigger() + ";" + g.maybe(g.pick("", "ALTER TABLE staff ENABLE ALWAYS TRIGGER stamp;")) +
			g.maybe(g.pick("", "CREATE CONSTRAINT TRIGGER late AFTER UPDATE ON staff INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION stamp();"))
	}
	return text + g.pick("", g.maybe("COMMENT ON COLUMN staff.v IS 'it''s';")+g.maybe("GRANT SELECT (v) ON staff TO PUBLIC;"))
}

func (g *generatedSchema) migration() Migration {
	indexes := []Index{Equal, Order, None, POPE}
	if g.unique && g.kind == Text {
		indexes = indexes[:1]
	} else if g.unique {
		indexes = indexes[:2]
	}
	return Migration{Column: "v", Type: g.kind, Index: indexes[g.random.IntN(len(indexes))], AcceptLeakage: true, DropPlaintext: true, Report: func(Finding) {}}
}

func (g *generatedSchema) otherCells() string {
	return fmt.Sprint(g.column("SELECT id || ' ' || stamp || ' ' || twice FROM staff JOIN badge USING (id) ORDER BY id"))
}

// checkWrites leaves the rows as they were.
func (g *generatedSchema) checkWrites(table *Table) {
	insert := func(row Row) error {
		row["id"] = 4
		return errorOf(table.InsertReturning(g.Context(), row))
	}
	defer g.exec("DELETE FROM staff WHERE id = 4")
	if err := insert(Row{"v": g.values[0]}); g.unique != errors.Is(err, ErrDuplicate) {
		g.Errorf("a duplicate: %v", err)
	}
	g.exec("DELETE FROM staff WHERE id = 4")
	if err := insert(Row{"v": nil}); g.notNull != (err != nil) {
		g.Errorf("NULL: %v", err)
	}
	g.exec("DELETE FROM staff WHERE id = 4")
	row, want := Row{"v": g.values[3]}, g.values[3]
	if g.hasDefault {
		row, want = Row{}, g.values[4]
	}
	g.check(insert(row))
	g.equal(g.selected(table, "id", where("v", Eq, want)), "4")
}

func (g *generatedSchema) roundTrip() {
	g.reset()
	statements := g.statements()
	g.Log(statements)
	g.exec(statements + "CREATE TABLE twin AS SELECT id, v FROM staff")
	schema, cells, answers := g.describe(), g.otherCells(), map[Op]string{}
	for _, op := range []Op{Eq, Ne, Lt, Ge} {
		answers[op] = strings.Join(g.column(fmt.Sprintf("SELECT id FROM staff WHERE v %s '%s' ORDER BY v", op, g.values[0])), " ")
	}
	for step, migrate := range []func(context.Context, Config, Migration) (int64, error){Encrypt, Reindex, Decrypt} {
		m, before := g.migration(), g.describe()
		m.DryRun = true
		g.check(errorOf(migrate(g.Context(), g.config, m)))
		g.same("in a dry run, the schema", g.describe(), before)
		m.DryRun = false
		g.check(errorOf(migrate(g.Context(), g.config, m)))
		if g.same("other cells", g.otherCells(), cells); step == 2 {
			break
		}
		table := g.open()
		if table.schema.has("v") {
			g.Error("the plaintext column remains")
		}
		for op, want := range answers {
			g.equal(g.selected(table, "id", where("v", op, g.values[0])), want)
		}
		g.checkWrites(table)
	}
	g.same("the schema", g.describe(), schema)
	g.equal(g.column("SELECT count(*) FROM twin t JOIN staff s ON s.id = t.id AND t.v = s.v AND "+g.pick("quote(t.v) = quote(s.v)", "t.v::text = s.v::text")), "3")
	g.equal(g.column(g.pick("PRAGMA foreign_keys", "SHOW extra_float_digits")), g.pick("1", "0"))
}

func testGeneratedSchemas(x *fixture) {
	seeds := 16
	if testtier.FullSize() {
		seeds = 200
	}
	for seed := range seeds {
		x.Run(fmt.Sprint(seed), func(t *testing.T) {
			own := *x
			own.T = t
			g := generatedSchema{fixture: &own, sampleType: sampleTypes[seed%len(sampleTypes)], random: rand.New(rand.NewPCG(3, uint64(seed)))}
			g.roundTrip()
		})
	}
}
