package column

import "strings"

func testNotation(x *fixture) {
	kind, values := Timestamp, []string{"2024-01-02 03:04:05.120000", "2024-01-02 03:04:05", "2024-01-02 03:04:05.123456"}
	if x.postgres {
		kind, values = Text, []string{"192.0.2.1", "2001:db8::/32", "2001:db8::1"}
	}
	x.exec("CREATE TABLE staff (id integer PRIMARY KEY, v " + x.pick("datetime", "inet") + ")")
	for id, value := range values {
		x.exec("INSERT INTO staff VALUES ($1, '"+value+"')", id)
	}
	table := x.encrypt("v", kind, Equal)
	x.equal(x.selected(table, "id", Query{Where: []Condition{{"v", In, values}}, OrderBy: "id"}), "0 1 2")
	x.check(errorOf(Reindex(x.Context(), x.config, Migration{Column: "v"})))
	x.check(errorOf(Decrypt(x.Context(), x.config, Migration{Column: "v"})))
	x.equal(x.column("SELECT format('%s', v) FROM staff ORDER BY id"), strings.Join(values, " "))
}
