package column

import (
	"fmt"
	"strings"
)

func init() { scenarios["CaseTwins"] = testCaseTwins }

func testCaseTwins(x *fixture) {
	m := Migration{Column: "note", Type: Text, Index: Equal, FoldCase: true}
	twins := func(dryRun bool) (objects []string) {
		m.DryRun = dryRun
		m.Report = func(f Finding) {
			if strings.Contains(f.Detail, "will block the drop") && f.Outcome == Warning {
				objects = append(objects, strings.ReplaceAll(f.Object, " ", "_"))
			}
		}
		x.check(errorOf(Encrypt(x.Context(), x.config, m)))
		return objects
	}

	const rows = "INSERT INTO staff VALUES (1, 1, 'x', 'ada'), (2, 2, 'X', 'Ada'), (3, 1, 'y', 'ADA'), (4, NULL, 'z', 'bo'), (5, NULL, 'Z', 'Bo'), " +
		"(6, 1, 'a', NULL), (7, 1, 'b', NULL)"
	for _, c := range []struct{ constraint, index, want string }{
		{" UNIQUE", "", "rows_1_and_2 rows_1_and_3 rows_4_and_5"},
		{", UNIQUE (team, note)", "", "rows_1_and_3"},
		{", UNIQUE (site, note)", "", ""},
		{"", "(lower(site) DESC, note)", "rows_1_and_2 rows_4_and_5"},
		{"", x.pick("(site COLLATE NOCASE, note)", `((site || '') COLLATE "C" text_pattern_ops DESC NULLS LAST, note) INCLUDE (team)`),
			x.pick("rows_1_and_2 rows_4_and_5", "")},
		{"", "(note) WHERE staff.id > 1 AND note IS NOT NULL", "rows_2_and_3 rows_4_and_5"},
		{"", "", ""},
	} {
		x.reset()
		x.exec("CREATE TABLE staff (id int PRIMARY KEY, team int, site text, note text" + c.constraint + "); " + rows)
		if c.index != "" {
			x.exec("CREATE UNIQUE INDEX once ON staff " + c.index)
		}
		x.Logf("%+v", c)
		x.equal(twins(true), c.want)
		x.equal(twins(false), c.want)

		// The warning is right if and only if the drop fails.
		drop := m
		drop.DropPlaintext = true
		if _, err := Encrypt(x.Context(), x.config, drop); c.want == "" {
			x.check(err)
		} else {
			x.fails(err, ErrDuplicate, "")
		}
	}

	x.reset()
	x.exec("CREATE TABLE staff (site text, id int, note text UNIQUE, PRIMARY KEY (site, id)); INSERT INTO staff VALUES ('eu', 1, 'été'), ('eu', 2, 'Été')")
	x.equal(twins(false), `rows_"eu",1_and_"eu",2`)
	for id := 10; id < 22; id++ {
		x.exec(fmt.Sprintf("INSERT INTO staff (site, id, note) VALUES ('a', %d, 'n%[1]d'), ('b', %[1]d, 'N%[1]d')", id))
	}
	x.equal(twins(true)[10:], "2_more_rows")
}
