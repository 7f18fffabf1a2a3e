package column

func init() { scenarios["CheckTree"] = testCheckTree }

func testCheckTree(x *fixture) {
	warnings := x.watch()
	x.fill(200)
	x.exec("UPDATE staff SET pay = NULL WHERE id = 200")
	x.encrypt("pay", Int, POPE)
	split := func() *tree {
		table := x.open()
		x.equal(x.selected(table, "id", where("pay", Eq, 70)), "7")
		x.equal(x.faults(), "")
		x.same("the warnings", warnings(), "")
		return table.schema.tree(nil, table.schema.field("pay"))
	}

	tree := split()
	formerRoot := x.column("SELECT body FROM " + tree.nodes + " WHERE id = 0")[0]
	for _, damage := range []string{
		"UPDATE " + tree.nodes + " SET body = '{}' WHERE id = 0",
		"UPDATE " + tree.labels + " SET node = 7 WHERE label = (SELECT label FROM " + tree.labels + " LIMIT 1)",
		"DELETE FROM " + tree.nodes,
		"UPDATE " + tree.labels + " SET node = 0; UPDATE " + tree.nodes + " SET body = '" + formerRoot + "' WHERE id = 0",
	} {
		x.exec(damage)
		x.equal(x.faults(), "pay[]:token")
		x.check(errorOf(Reindex(x.Context(), x.config, Migration{Column: "pay"})))
		split()
	}

	// A label without a row hides nothing, wherever it is.
	x.exec("INSERT INTO "+tree.labels+" VALUES ($1, 7)", []byte("removed"))
	x.equal(x.faults(), "")
	x.same("the warnings", warnings(), `pope index of column "pay"`)
}
