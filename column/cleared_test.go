package column

import "fmt"

func init() {
	scenarios["ConstantPlaintext"] = testConstantPlaintext
	scenarios["ConstantBeforeLock"] = testConstantBeforeLock
	scenarios["CheckPlaintext"] = testCheckPlaintext
}

func testConstantPlaintext(x *fixture) {
	x.reset()
	for _, c := range []struct {
		rows          int
		column        string
		before, after string
		refused       bool
	}{
		{2, "note", "'n' || id", "''", true},
		{2, "pay", "pay", "0", true},
		{1, "pay", "pay", "0", false},
		{10, "note", "'n' || id", "'unknown'", true},
		{9, "note", "'n' || id", "'unknown'", false},
		{30, "pay", "pay", "CASE WHEN id > 14 THEN 1 ELSE pay END", true},
		{30, "pay", "pay", "CASE WHEN id > 15 THEN 1 ELSE pay END", false},
		// Most values were empty all along.
		{30, "note", "CASE WHEN id > 4 THEN '' ELSE 'n' END", "''", true},
		{30, "note", "CASE WHEN id > 4 THEN '' ELSE 'n' END", "CASE WHEN id > 2 THEN '' ELSE 'n' END", false},
		{30, "pay", "pay", "0, pay_enc = NULL", false}, // the remedy
	} {
		m := Migration{Column: c.column, Type: map[string]Type{"note": Text, "pay": Int}[c.column]}
		x.fill(c.rows)
		x.exec("UPDATE staff SET " + c.column + " = " + c.before)
		x.backfill(m.Column, m.Type)
		x.exec("UPDATE staff SET " + c.column + " = " + c.after)

		for _, m.DryRun = range []bool{true, false} {
			for _, command := range []migrateFunc{Encrypt, Decrypt} {
				x.Logf("%+v", c)
				if _, err := command(x.Context(), x.config, m); c.refused {
					x.fails(err, ErrInvalid, "one constant")
				} else {
					x.check(err)
				}
			}
		}
		x.exec("DROP TABLE staff; DELETE FROM tae_columns")
	}

	// Cells that do not decrypt have nothing to lose.
	x.fill(3)
	x.backfill("pay", Int)
	x.exec("UPDATE staff SET pay = 0, id = id + 10")
	x.contains(x.warningsOf(Decrypt, Migration{Column: "pay"}), "3 cells: do not decrypt")
}

// warningsOf runs a migration that must succeed.
func (x *fixture) warningsOf(command migrateFunc, m Migration) (warnings string) {
	x.Helper()
	m.Report = func(f Finding) {
		if f.Outcome == Warning {
			warnings += fmt.Sprintln(f)
		}
	}
	x.check(errorOf(command(x.Context(), x.config, m)))
	return warnings
}

func testConstantBeforeLock(x *fixture) {
	x.fill(3)
	m := Migration{Column: "pay", Type: Int, DropPlaintext: true, Progress: func(pass string, _, _ int64) {
		if pass == "encrypting" {
			x.exec("UPDATE staff SET pay = 0")
		}
	}}
	x.fails(errorOf(Encrypt(x.Context(), x.config, m)), ErrInvalid, "3 of 3")
}

func testCheckPlaintext(x *fixture) {
	var warning string
	x.config.Warn = func(f Finding) { warning += f.String() }
	checked := func(change string) string {
		warning = ""
		x.exec(change)
		x.equal(x.faults(), "")
		return warning
	}
	x.fill(5)
	x.backfill("pay", Int)
	x.contains(checked("UPDATE staff SET pay = NULLIF(id, 1) WHERE id < 3; INSERT INTO staff (id, pay) VALUES (6, 6)"), "unfinished", "cell: 3)")
	x.contains(checked("ALTER TABLE staff RENAME pay TO old"), "do not add it again")

	x.exec("ALTER TABLE staff RENAME old TO pay")
	x.encrypt("pay", Int, Equal)
	x.same("the warning", checked("SELECT 1"), "")
	x.contains(checked("ALTER TABLE staff ADD COLUMN pay text; UPDATE staff SET pay = '50' WHERE id > 4"), "taken its name", "cell: 1)")
}
