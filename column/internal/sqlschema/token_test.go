package sqlschema

import (
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/sql/sqltable"
)

func TestMoveView(t *testing.T) {
	for view, want := range map[string]string{
		"SELECT id, u.email FROM u WHERE kind = 'email' -- email": `SELECT id, u."email_enc" FROM u WHERE kind = 'email'`,
		"CREATE VIEW v AS SELECT [Email], id FROM u":              `CREATE VIEW v AS SELECT "email_enc", id FROM u`,
		"CREATE VIEW v (a) AS SELECT email FROM u":                "",
		"SELECT email AS a FROM u":                                "",
		"SELECT lower(email) FROM u":                              "",
		"SELECT DISTINCT id, email FROM u":                        "",
		"SELECT email FROM u ORDER BY 1":                          "",
		"SELECT id FROM u ORDER BY id, email, x":                  "",
		"SELECT email FROM u UNION SELECT a FROM b":               "",
	} {
		if got, _ := emailPlan().moveView("view", view); got != want {
			t.Errorf("%s: got %q", view, got)
		}
	}
}

func emailPlan() *Plan {
	return &Plan{Change: Change{Table: &sqltable.Table{Dialect: sqltable.SQLite}, From: Storage{"email", "email"}, To: Storage{"email_enc", "email_idx1"}},
		removed: []string{"email"}, terms: map[string]int{}, Saved: Definition{Terms: map[string]string{}}}
}

func TestTriggerBodies(t *testing.T) {
	for body, want := range map[string]struct{ uses, copies bool }{
		`NEW."email" := 'a'`:                               {uses: true},
		"PERFORM 1 FROM users WHERE email = 'a'":           {uses: true},
		"UPDATE other SET email = ''; -- new.email":        {},
		"INSERT INTO log SELECT now(), NEW.*":              {copies: true},
		"INSERT INTO log VALUES ((OLD).*)":                 {copies: true},
		"INSERT INTO log (r) VALUES (to_jsonb(NEW.*))":     {},
		"IF NEW.* IS DISTINCT FROM OLD.* THEN RETURN NEW;": {},
	} {
		f := function{body: body, onTable: true}
		if uses := f.uses("users", []string{"email"}); uses != want.uses || f.copiesRows() != want.copies {
			t.Errorf("%s: uses %v, copies %v", body, uses, f.copiesRows())
		}
	}
}

func FuzzTokenize(f *testing.F) {
	f.Add("CREATE TABLE [a(] (`b``` text /* , */ CHECK (email IS NULL), UNIQUE (lower(email), 'x)')) -- end")
	f.Add(`SELECT a."email", 1::text FROM a; INSERT INTO b VALUES (NEW.*)`)
	f.Fuzz(func(t *testing.T, text string) {
		for _, dialect := range []sqltable.Dialect{sqltable.SQLite, sqltable.Postgres} {
			s := tokenize(dialect, text)
			if rest, ok := strings.CutPrefix(text, s.String()); !ok || len(tokenize(dialect, rest)) > 0 {
				t.Errorf("%q became %q", text, s)
			}
			if joined := tokenize(dialect, s.list().String()); !slices.EqualFunc(s, joined, func(a, b token) bool { return a.text == b.text }) {
				t.Errorf("the list %q became %q", text, joined)
			}
		}
		emailPlan().moveView("view", text)
		emailPlan().decide(Object{Kind: kindUnique, SQL: text})
		function{body: text}.uses("a", []string{"email"})
		function{body: text}.copiesRows()
	})
}
